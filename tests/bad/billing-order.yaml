# expect: T414 billing.prices.1.since 9:65; T415 owners.welfare.owner 10:27
# Two price lists for one day, and an owner above itself.
cloud: smalltown
sites:
  east: {role: active, city: home, openstack: east, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 8}}
zones:
  extranet: {cidr: 10.64.0.0/12}
  edge: {cidr: 172.20.0.0/16, kind: edge}
billing: {prices: [{since: "2027-01-01", vcpu_hour: 1}, {since: "2027-01-01", vcpu_hour: 2}]}
owners: {welfare: {owner: welfare}}
