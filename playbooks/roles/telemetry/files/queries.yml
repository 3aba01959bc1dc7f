---
govcloud_pg:
  master: true
  query: |
    SELECT
      (SELECT count(*) FROM (
         SELECT current_setting('synchronous_commit') AS value
         UNION ALL
         SELECT split_part(own, '=', 2) FROM pg_db_role_setting, unnest(setconfig) AS own
         WHERE split_part(own, '=', 1) = 'synchronous_commit' AND NOT pg_is_in_recovery()
       ) AS settings WHERE lower(value) IN ('local', 'off', 'false', 'no', '0')) AS weak_commit_settings,
      (SELECT count(*) FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum')
       AND NOT EXISTS (SELECT FROM pg_db_role_setting, unnest(setconfig) AS own
                       WHERE setrole = 0 AND setdatabase = 0 AND own LIKE 'govcloud.partner=%')) AS synchronous_standbys,
      (SELECT count(*) FROM pg_replication_slots WHERE wal_status IN ('unreserved', 'lost')) AS endangered_slots,
      (SELECT coalesce(extract(epoch FROM now() - min(modification)), 0)::float
       FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready') AS archive_wait_seconds,
      (SELECT coalesce(max(sent_lsn - replay_lsn), 0)::float FROM pg_stat_replication) AS replay_lag_bytes,
      (SELECT sum(xact_commit)::float FROM pg_stat_database) AS commits_total,
      (SELECT sum(numbackends) FROM pg_stat_database) AS connections,
      current_setting('max_connections')::int AS max_connections,
      (SELECT max(greatest(age(datfrozenxid), mxid_age(datminmxid))) FROM pg_database) AS xid_age,
      current_setting('fsync')::bool::int AS fsync,
      (current_setting('archive_command') = '/usr/local/lib/govcloud/pgbackrest-archive %p')::int AS archives_to_backups,
      pg_is_in_recovery()::int AS in_recovery
  metrics:
    - weak_commit_settings: {usage: GAUGE, description: Settings of synchronous_commit with which a commit waits for no standby}
    - synchronous_standbys: {usage: GAUGE, description: "Standbys that commits wait for, or 0 while commits wait for the DR site"}
    - endangered_slots: {usage: GAUGE, description: Replication slots whose WAL is removed or about to be}
    - archive_wait_seconds: {usage: GAUGE, description: Age of the oldest WAL segment that is not archived}
    - replay_lag_bytes: {usage: GAUGE, description: WAL that the slowest standby was sent and has not replayed}
    - commits_total: {usage: COUNTER, description: Committed transactions}
    - connections: {usage: GAUGE, description: Open connections}
    - max_connections: {usage: GAUGE, description: The most connections}
    - xid_age: {usage: GAUGE, description: Age of the oldest transaction or multixact id that is not frozen}
    - fsync: {usage: GAUGE, description: 0 when commits wait for no disk}
    - archives_to_backups: {usage: GAUGE, description: 1 when archive_command is the one that leads to the repositories}
    - in_recovery: {usage: GAUGE, description: 0 on a primary}
