# expect: T410 departments.health.owner 10:31; T411 owners.welfare.owner 9:27; T412 demand.more.department 11:29; T413 demand.more.site 11:42; T416 demand.more.approved_by.0 11:83
# Owners and a demand request that refer to undefined names.
cloud: smalltown
sites:
  east: {role: active, city: home, openstack: east, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 8}}
zones:
  extranet: {cidr: 10.64.0.0/12}
  edge: {cidr: 172.20.0.0/16, kind: edge}
owners: {welfare: {owner: province}}
departments: {health: {owner: treasury, quota: {vcpus: 8, ram_gb: 16, disk_gb: 100}}}
demand: {more: {department: roads, site: west, since: "2027-01-01", approved_by: [mayor]}}
