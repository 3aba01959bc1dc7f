---
patroni_others: []
patroni_other_site: []
patroni_shared_etcd: false
patroni_synchronous_copies: 1
patroni_connections: 190
patroni_max_connections: 200
patroni_parameters: {}
patroni_cluster_parameters: {}
# Empty: no connection pooler.
patroni_pooler: {}
# A crashed primary fails over to its synchronous standby at once, because crash recovery can take any time.
patroni_primary_start_timeout: "{{ 0 if patroni_synchronous else 300 }}"
# A synchronous standby has every acknowledged write however far it lags on vacuum or open transactions, so it has no limit (2^62).
patroni_maximum_lag_bytes: "{{ 4611686018427387904 if patroni_synchronous else 1048576 }}"
patroni_archives: []
patroni_member_slots_ttl: 35d
# Only until patroni_catchup.py has sized it by the free disk.
patroni_slot_keep: 8GB
# Deliberately small, because pg_rewind copies all WAL of its source. Slots retain what absent replicas need.
patroni_wal_keep: 128MB
# Empty: nothing is archived.
patroni_archive_command: ""
# Deliberately empty: an unreachable archive would delay a promotion, which also runs it. Must not exit with 127.
patroni_restore_command: ""
patroni_archive_timeout: 60
# The timeout without progress; a base backup, a rewind or WAL replay may take any time in total.
patroni_wait_seconds: 180
patroni_end_sessions: ""
patroni_flows: []
patroni_flow_accounts: []
patroni_packages: []
