# expect: T440 data_flows.loop 10:3; T441 data_flows.loop.tables 10:52; T442 external_systems.province.postgresql.hosts 8:53; T443 waves.first.databases.records 11:38
# A flow from an external database to itself, on a server outside its system's networks.
cloud: smalltown
sites:
  east: {role: active, city: home, openstack: east, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 8}}
zones: {extranet: {cidr: 10.64.0.0/12}}
external_systems:
  province: {networks: [192.0.2.0/25], postgresql: {hosts: [192.0.2.200], user: city}}
data_flows:
  loop: {source: province/db, target: province/db, tables: [people]}
waves: {first: {databases: {records: inside}}}
