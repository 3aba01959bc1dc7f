#!/bin/bash
# Runs inside the site, once for each part: `databases` before its catalogue is made, `storage` and `services` after it.
set -euEo pipefail
trap 'echo "configure.sh: line $LINENO: $BASH_COMMAND" >&2' ERR
SERVICES="keystone glance-api placement-api nova-api nova-api-metadata nova-scheduler nova-conductor nova-compute
    neutron-api neutron-rpc-server neutron-linuxbridge-agent neutron-l3-agent neutron-dhcp-agent neutron-metadata-agent
    cinder-api cinder-scheduler cinder-volume"

as() { runuser -u "$1" -- "${@:2}"; }
answers() { timeout 300 bash -c "until curl -fs -o /dev/null 'http://localhost:$1'; do sleep 0.5; done"; }

databases() {  # REGION URL; the password comes on standard input
    local password name
    read -r password
    # Debian starts 8 processes of every API, with threads, which let nova-api-metadata hang: guests then find no metadata.
    sed -i -e 's/^processes = .*/processes = 2/' -e 's/^threads = .*/threads = 1/' /etc/*/*-uwsgi.ini
    # These close the connection after each answer: some say so, the others break the next request of who believed them.
    grep -L 'Connection: close' /etc/*/*-uwsgi.ini | xargs -r sed -i '/^rem-header/a add-header = Connection: close'
    systemctl start mariadb rabbitmq-server memcached
    for name in keystone glance placement nova nova_api nova_cell0 neutron cinder; do
        echo "CREATE DATABASE $name CHARACTER SET utf8;
            GRANT ALL ON $name.* TO '${name%%_*}'@'localhost' IDENTIFIED BY '$password';"
    done | mysql
    as keystone keystone-manage db_sync
    as glance glance-manage db_sync
    as placement placement-manage db sync
    as nova nova-manage api_db sync
    as nova nova-manage cell_v2 map_cell0
    as nova nova-manage cell_v2 create_cell --name cell1
    as nova nova-manage db sync
    as neutron neutron-db-manage --config-file /etc/neutron/neutron.conf --config-dir /etc/neutron/neutron.conf.d upgrade head
    as cinder cinder-manage db sync
    keystone-manage fernet_setup --keystone-user keystone --keystone-group keystone
    keystone-manage credential_setup --keystone-user keystone --keystone-group keystone
    OS_BOOTSTRAP_PASSWORD=$password keystone-manage bootstrap --bootstrap-region-id "$1" \
        --bootstrap-admin-url "$2" --bootstrap-internal-url "$2" --bootstrap-public-url "$2"
    systemctl start keystone
    answers 5000
}

ceph_daemon() {  # KIND ID
    chown -R ceph: "/var/lib/ceph/$1"
    ln -sf "/lib/systemd/system/ceph-$1@.service" "/etc/systemd/system/multi-user.target.wants/ceph-$1@$2.service"
    systemctl start "ceph-$1@$2"
}

storage() {  # CLUSTER_ID ADDRESS
    local osd admin=/etc/ceph/ceph.client.admin.keyring cinder=/etc/ceph/ceph.client.cinder.keyring
    mkdir -p /var/lib/ceph/{mon/ceph-a,mgr/ceph-a,osd/ceph-0}
    ceph-authtool --create-keyring $admin --gen-key --name client.admin --cap mon 'allow *' --cap osd 'allow *' --cap mgr 'allow *'
    ceph-authtool --create-keyring /tmp/keyring --gen-key --name mon. --cap mon 'allow *' --import-keyring $admin
    monmaptool --create --fsid "$1" --addv a "[v2:$2:3300,v1:$2:6789]" /tmp/monmap
    ceph-mon --id a --mkfs --monmap /tmp/monmap --keyring /tmp/keyring
    rm /tmp/keyring /tmp/monmap
    ceph_daemon mon a
    # Cinder asks for the pool's free space, which the monitor learns from a manager.
    ceph auth get-or-create mgr.a mon 'allow profile mgr' osd 'allow *' -o /var/lib/ceph/mgr/ceph-a/keyring
    ceph_daemon mgr a
    osd=$(cat /proc/sys/kernel/random/uuid)
    ceph osd new "$osd" 0
    ceph auth get-or-create osd.0 mon 'allow profile osd' mgr 'allow profile osd' osd 'allow *' -o /var/lib/ceph/osd/ceph-0/keyring
    ceph-osd --id 0 --mkfs --osd-uuid "$osd" --no-mon-config
    ceph_daemon osd 0
    ceph osd pool create volumes 8
    timeout 300 rbd pool init volumes
    ceph auth get-or-create client.reader mon 'profile rbd' osd 'profile rbd-read-only pool=volumes' >/dev/null
    ceph auth get-or-create client.cinder mon 'profile rbd' osd 'profile rbd pool=volumes' mgr 'profile rbd pool=volumes' -o $cinder
    chown cinder: $cinder
    systemctl start libvirtd
    echo "<secret><uuid>$1</uuid><usage type='ceph'><name>cinder</name></usage></secret>" | virsh secret-define /dev/stdin
    ceph auth get-key client.cinder | virsh secret-set-value "$1" --file /dev/stdin
}

services() {
    local name port
    chmod +x /usr/local/sbin/ebtables
    # `systemctl enable` would look at the old init scripts of each, which takes minutes.
    for name in $SERVICES; do
        ln -sf "/lib/systemd/system/$name.service" /etc/systemd/system/multi-user.target.wants/
    done
    # shellcheck disable=SC2086
    systemctl start $SERVICES
    for port in 9292 8778 8774 9696 8776; do answers "$port"; done
    timeout 300 bash -c 'until runuser -u nova -- nova-manage cell_v2 discover_hosts --strict; do sleep 2; done'
}

"$@"
