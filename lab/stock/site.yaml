# What the site's machine has: the services as Debian's OpenStack team packages them.
suite: bookworm
architecture: amd64
variant: apt
packages:
  - mariadb-server
  - rabbitmq-server
  - memcached
  - keystone
  - glance
  - placement-api
  - nova-api
  - nova-conductor
  - nova-scheduler
  - nova-compute-kvm
  - neutron-api
  - neutron-rpc-server
  - neutron-linuxbridge-agent
  - neutron-l3-agent
  - neutron-dhcp-agent
  - neutron-metadata-agent
  - cinder-api
  - cinder-scheduler
  - cinder-volume
  - ceph-mon
  - ceph-mgr
  - ceph-osd
  - ceph-common
  - qemu-block-extra
  - python3-openstackclient
  - qemu-utils
  - genisoimage  # for config drives
  - iproute2
  - iptables
  - ebtables
  - procps
  - curl
