#!/bin/sh
# PostgreSQL's archive_command: queues a WAL file for each repository; archive_sender.py sends it.
# It never uses the network, because PostgreSQL and Patroni wait for it during a switchover.
set -eu
queue=${2:-/var/lib/postgresql/archive-queue}
repositories=$(cat "${3:-/etc/pgbackrest/repositories}")
[ -n "$repositories" ]
umask 077
mkdir -p "$queue"
exec 9<"$queue"
flock --timeout 10 9
rm -f "$queue/.new"
cp --sparse=always "$1" "$queue/.new"
sync "$queue/.new"
for repository in $repositories; do
    mkdir -p "$queue/$repository"
    ln -f "$queue/.new" "$queue/$repository/${1##*/}"
    sync "$queue/$repository"
done
rm "$queue/.new"
sync "$queue"
