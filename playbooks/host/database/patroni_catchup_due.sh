#!/bin/sh
# The condition of govcloud-catchup.service. It exits with 1, which skips the run, only if this server is a primary with
# all its replicas or a streaming standby, and nothing has changed since a run in the last two minutes.
last=/run/govcloud-catchup-last
steady="SELECT pg_postmaster_start_time(), receiver
FROM (SELECT max(pid) AS receiver FROM pg_stat_wal_receiver WHERE status = 'streaming') AS streaming
WHERE CASE WHEN pg_is_in_recovery() THEN receiver IS NOT NULL
           ELSE NOT EXISTS (SELECT FROM pg_replication_slots WHERE NOT active) END"
set -- /usr/lib/postgresql/*/bin/psql
cd / || exit 0
server=$(timeout 10 setpriv --reuid=postgres --regid=postgres --clear-groups "$1" -qAtXc "$steady" postgres 2>/dev/null)
markers=$(ls -A /var/lib/postgresql/*/ /var/lib/postgresql/diverged/*/reviewed /run/patroni /run/govcloud-catchup-stopped 2>/dev/null)
state="$server $markers $(($(date +%s) / 120))"
if [ -n "$server" ] && [ "$state" = "$(cat "$last" 2>/dev/null)" ]; then exit 1; fi
printf '%s' "$state" >"$last"
exit 0
