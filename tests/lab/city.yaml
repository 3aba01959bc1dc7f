# Three small sites, used to test the lab itself.
cloud: testcity
title: {zh: 测试城, en: Test City}
sites:
  east: {role: active, city: testcity, openstack: testcity-east, capacity: {vcpus: 10, ram_gb: 21, disk_tb: 1}}
  west: {role: active, city: testcity, openstack: testcity-west, capacity: {vcpus: 64, ram_gb: 128, disk_tb: 2}}
  far: {role: dr, city: faraway, openstack: testcity-far, capacity: {vcpus: 16, ram_gb: 32, disk_tb: 1}}
links:
  - {between: [east, west], kind: government-direct, latency_ms: 1, bandwidth_mbps: 1000, carrier: one}
  - {between: [east, far], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: two, transit: true}
  - {between: [west, far], kind: leased, latency_ms: 6, bandwidth_mbps: 1000, carrier: two, transit: true}
zones:
  core: {cidr: 10.80.0.0/16}
  edge: {cidr: 172.30.0.0/20, kind: edge}
