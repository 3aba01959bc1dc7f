#!/bin/sh
# A stalled disk must not end the WAL stream of a base backup as quickly as that of a synchronous standby.
for server in /usr/lib/postgresql/*/bin/postgres; do
    PGOPTIONS='-c wal_sender_timeout=10min' exec "${server%/*}/pg_basebackup" "$@"
done
