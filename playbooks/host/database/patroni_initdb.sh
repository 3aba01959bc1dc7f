#!/bin/sh
# Patroni creates a new database whenever its data directory and etcd are both empty, as after a reboot on a new volume.
# Only a deployment that has found no backups allows that.
if grep -qs refused /etc/patroni/initdb; then
    echo 'no empty database is created in place of a lost one: run `govcloud restore --rebuild`' >&2
    exit 1
fi
for server in /usr/lib/postgresql/*/bin/postgres; do
    exec "${server%/*}/initdb" "$@"
done
