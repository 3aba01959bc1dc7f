# The series of each alert: one value, or [healthy, faulty]. a+b starts at a and grows by b every 30 s; _ is absent.
NoPrimary:
  up{job="patroni"}: 1
  patroni_primary: [1, 0]
  patroni_standby_leader: 0
SeveralPrimaries:
  patroni_primary{cluster="city"}: 1
  patroni_primary{cluster="dr"}: [0, 1]
NoSynchronousStandby:
  govcloud_pg_synchronous_standbys{sync="city"}: [1, 0]
  govcloud_pg_in_recovery{sync="city"}: 0
DatabaseDown:
  patroni_postgres_running: [1, 0]
ReplicaBehind:
  patroni_xlog_location{instance="a"}: 200+100
  patroni_xlog_replayed_location{instance="b"}: [150+100, 150+50]
ReplicaNotStreaming:
  patroni_postgres_streaming: 0
  patroni_primary: [1, 0]
TimelinesDiffer:
  patroni_postgres_timeline{instance="a"}: 2
  patroni_postgres_timeline{instance="b"}: [2, 1]
PatroniTooOld:
  patroni_version: [40100, 40006]
FailoverPaused:
  patroni_is_paused: [0, 1]
FailoverAgentDown:
  govcloud_failover_agent_timestamp_seconds: [0+30, 0]
AutomaticFailover:
  govcloud_failover_last_timestamp_seconds: [-7200, 60]
FailoverRateLimitReached:
  govcloud_failovers_remaining: [1, 0]
SynchronousCommitWeakened:
  govcloud_pg_weak_commit_settings{sync="city"}: [0, 1]
  govcloud_pg_weak_commit_settings{sync="none"}: 1
CommitSettingsUnknown:
  pg_up: 1
  govcloud_pg_weak_commit_settings: [0, _]
ArchiveBehind:
  govcloud_pg_archive_wait_seconds: [290, 310]
  govcloud_pg_in_recovery: 0
SlotLosesWal:
  govcloud_pg_endangered_slots: [0, 1]
DiskNearlyFull:
  node_filesystem_avail_bytes{mountpoint="/"}: [6e9, 4e9]
  node_filesystem_size_bytes{mountpoint="/"}: 1e11
DatabaseWritesStalled:
  govcloud_write_stalled_seconds{component="postgresql",cause="volume-stalled"}: [_, 7]
  govcloud_write_stalled_seconds{component="other"}: 7
EtcdWritesStalled:
  govcloud_write_stalled_seconds{component="etcd",cause="volume-stalled"}: [_, 7]
  govcloud_write_stalled_seconds{component="other"}: 7
ObjectWritesStalled:
  govcloud_write_stalled_seconds{component="object-store",cause="volume-stalled"}: [_, 7]
  govcloud_write_stalled_seconds{component="other"}: 7
StallWatchDown:
  govcloud_stall_watch_timestamp_seconds: [0+30, 0]
TenantWatchDown:
  govcloud_tenant_watch_timestamp_seconds: [0+30, 0]
RewindRefused:
  govcloud_rewind_refused{reason="no-space"}: [_, 1]
DivergedCommitsSaved:
  govcloud_diverged_transactions{path="timeline-2"}: [_, 100]
  govcloud_diverged_transactions{path="a.sql",instance="mysql"}: 3
  govcloud_mysql_saved_transactions{instance="mysql"}: 3
NoRoomForDivergedWrites:
  govcloud_diverged_space_needed_bytes: 600
  govcloud_diverged_space_free_bytes: [600, 400]
TenantSessionsEnded:
  govcloud_tenant_overuse_timestamp_seconds{action="ended"}: [-7200, 60]
  govcloud_tenant_overuse_timestamp_seconds{action="reported"}: 0+30
TenantOveruse:
  govcloud_tenant_overuse_timestamp_seconds{action="reported"}: [60, 0+30]
EtcdNoQuorum:
  up{job="etcd",instance="a"}: 1
  up{job="etcd",instance="b"}: 1
  up{job="etcd",instance="c"}: 1
  etcd_server_has_leader{instance="a"}: [1, _]
  etcd_server_has_leader{instance="b"}: [1, _]
EtcdNoMargin:
  up{job="etcd",instance="a"}: 1
  up{job="etcd",instance="b"}: 1
  up{job="etcd",instance="c"}: 1
  etcd_server_has_leader{instance="a"}: 1
  etcd_server_has_leader{instance="b"}: 1
  etcd_server_has_leader{instance="c"}: [1, _]
EtcdMemberDown:
  etcd_server_has_leader: [1, 0]
EtcdAlarm:
  probe_failed_due_to_regex{job="etcd-alarms"}: [0, 1]
EtcdFilterDown:
  govcloud_etcd_filter_up: [1, 0]
EtcdMembersDiffer:
  etcd_mvcc_current_revision{instance="a"}: [10+5, 10]
  etcd_mvcc_current_revision{instance="b"}: [9+5, 9]
  etcd_server_has_leader{instance="a"}: 1
  etcd_server_has_leader{instance="b"}: 1
EtcdNearlyFull:
  etcd_mvcc_db_total_size_in_bytes: [79, 81]
  etcd_server_quota_backend_bytes: 100
NameNotAnswered:
  probe_dns_answer_rrs{job="dns"}: [1, 0]
NameLeadsToUnready:
  probe_success{job="dns-answer",server="a"}: [0, 1]
  probe_http_status_code{job="app",server="a"}: 503
NameHasOtherTtl:
  probe_success{job="dns"}: [1, 0]
  probe_dns_answer_rrs{job="dns"}: 2
ProxyLeadsNowhere:
  haproxy_backend_active_servers{proxy="db-write"}: [1, 0]
ProxiesDisagree:
  haproxy_server_status{proxy="db-write",state="UP",server="a"}: 1
  haproxy_server_status{proxy="db-write",state="UP",server="b"}: [0, 1]
ProxyLeadsToReplica:
  haproxy_server_status{proxy="db-write",state="UP",server="a"}: 1
  patroni_primary{instance="a"}: [1, 0]
  patroni_primary{instance="b"}: [0, 1]
ApplicationNotReady:
  probe_success{job="app"}: [1, 0]
ManagedInstanceNotReady:
  probe_success{job="application-agent",instance="a"}: 1
  probe_http_status_code{job="application-agent",instance="a"}: 200
  probe_success{job="application",instance="a"}: [1, 0]
  probe_success{job="application-agent",instance="standby"}: 1
  probe_http_status_code{job="application-agent",instance="standby"}: 503
  probe_success{job="application",instance="standby"}: 0
SelfManagedInstanceNotReady:
  probe_success{job="application",managed="false",run="everywhere",service="a",instance="a1"}: 1
  probe_success{job="application",managed="false",run="everywhere",service="a",instance="a2"}: [1, 0]
  probe_success{job="application",managed="false",run="one",service="b",instance="b1"}: 1
  probe_success{job="application",managed="false",run="one",service="b",instance="b2"}: 0
SingleInstanceNotRunning:
  probe_http_status_code{job="application-agent",run="one",instance="a"}: [200, 0]
  probe_http_status_code{job="application-agent",run="one",instance="b"}: 503
SingleInstanceRunsTwice:
  probe_http_status_code{job="application-agent",run="one",instance="a"}: 200
  probe_success{job="application",run="one",managed="true",instance="a"}: 1
  probe_http_status_code{job="application-agent",run="one",instance="b"}: [503, 200]
ApplicationDatabaseDown:
  up{job="application",service="a",database_service="db"}: 1
  up{job="application",service="stateless"}: 1
  patroni_primary{service="db"}: [1, 0]
  patroni_primary{service="other"}: 1
ApplicationNameLeadsToUnready:
  probe_success{job="dns-answer",application="a",server="a1"}: [0, 1]
  probe_success{job="application",application="a",server="a1"}: 0
  probe_success{job="application",application="a",server="a2"}: 1
  probe_success{job="dns-answer",application="down",server="down1"}: 1
  probe_success{job="application",application="down",server="down1"}: 0
ApplicationJobFailed:
  probe_failed_due_to_regex{job="application-jobs"}: [0, 1]
DatabaseNearSizeLimit:
  govcloud_database_size_bytes{database="a"}: [89, 91]
  govcloud_database_limit_bytes{database="a"}: 100
  govcloud_database_size_bytes{database="unlimited"}: 1000
DatabaseOverSizeLimit:
  govcloud_database_over_limit{database="a"}: [0, 2]
ApplicationCertificateExpiring:
  probe_ssl_earliest_cert_expiry{job="application-domain"}: [2700000, 2500000]
BackupMissing:
  patroni_primary{stanza="db"}: 1
  govcloud_backup_timestamp_seconds{stanza="db",kind="full"}: [1, _]
  govcloud_archive_timestamp_seconds{stanza="db"}: 1
BackupOld:
  patroni_primary{stanza="db"}: 1
  govcloud_backup_timestamp_seconds{stanza="db",kind="full"}: [-170000, -180000]
BackupFailing:
  patroni_primary{stanza="db"}: 1
  govcloud_backup_failures{stanza="db"}: [2, 3]
BackupBudgetTight:
  govcloud_backup_used_bytes: [89, 91]
  govcloud_backup_budget_bytes: 100
  govcloud_backup_expired_early_timestamp_seconds: -90000
BackupBudgetExhausted:
  govcloud_backup_used_bytes: [99, 100]
  govcloud_backup_budget_bytes: 100
BackupBudgetNotEnforced:
  govcloud_backup_budget_timestamp_seconds: [0, -4000]
ArchiveWalLost:
  govcloud_archive_lost_timestamp_seconds: [0, 1]
PoolerDown:
  probe_success{job="pooler"}: [1, 0]
RepositoryDown:
  probe_success{job="repository"}: [1, 0]
SiteUnreachable:
  govcloud_round_trip_seconds{instance="a"}: NaN+0
  govcloud_round_trip_seconds{instance="b"}: [0.002, _]
LinkSlow:
  govcloud_round_trip_seconds: [0.015, 0.017]
  govcloud_declared_round_trip_seconds: 0.01
HostDown:
  up{job="node"}: [1, 0]
ClockOff:
  node_time_seconds: [4+30, 6+30]
CertificateExpiring:
  probe_ssl_last_chain_expiry_timestamp_seconds{job="application-domain"}: -62135596800
  probe_ssl_last_chain_expiry_timestamp_seconds: [2700000, 2500000]
NoTimeSource:
  govcloud_time_source{declared="1"}: [1, 0]
  govcloud_time_source{declared="0"}: 0
UnitStopped:
  node_systemd_unit_state{name="govcloud-lease-agent.service",state="active"}: [1, 0]
  node_systemd_unit_state{name="govcloud-catchup.service",state="active"}: 0
ObjectServerApart:
  govcloud_objects_unreachable_servers: [0, 1]
ObjectsLackCopies:
  govcloud_objects_in_sync: [1, 0]
FileHistoryNearlyFull:
  govcloud_objects_history_percent: [79, 80]
ObjectStoreFull:
  govcloud_objects_free_bytes: [2e7, 1e7]
ObjectsWrittenAlone:
  govcloud_objects_alone: [0, 1]
ArchiveQueueOld:
  govcloud_archive_queue_oldest_timestamp_seconds: [0+30, 0]
TransactionIdsOld:
  govcloud_pg_xid_age: [999000000, 1001000000]
ConnectionsNearlyUsed:
  govcloud_pg_connections: [170, 193]
  govcloud_pg_max_connections: 200
PrometheusDown:
  up{job="prometheus"}: [1, 0]
ProbesDown:
  up{job="certificate"}: [1, 0]
AlertmanagerDown:
  up{job="alertmanager"}: [1, 0]
WebhookFailing:
  alertmanager_notification_requests_total: 0+2
  alertmanager_notification_requests_failed_total: 0+1
  govcloud_receiver_attempted_timestamp_seconds{instance="a",receiver="duty"}: 5
  govcloud_receiver_accepted_timestamp_seconds{instance="a",receiver="duty"}: 0
  govcloud_receiver_accepted_timestamp_seconds{instance="b",receiver="duty"}: [9, 4]
RemoteWriteFailing:
  prometheus_remote_storage_samples_failed_total{job="prometheus"}: 7
  prometheus_remote_storage_shards{job="prometheus"}: 1
  prometheus_remote_storage_queue_highest_sent_timestamp_seconds{job="prometheus"}: [0+30, 30]
LogsMissing:
  up{job="node",instance="a"}: 1
  up{job="prometheus"}: 1
  govcloud_log_timestamp_seconds{host="a"}: [0, -1000]
LogsNearLimit:
  govcloud_log_limit_bytes: 100
  govcloud_log_bytes{host="a"}: 40
  govcloud_log_bytes{host="b"}: [39, 41]
LogsDeletedEarly:
  govcloud_log_deleted_timestamp_seconds{host="a"}: [-90000, 0]
AuditNotRecording:
  govcloud_audit_read_timestamp_seconds: [0+15, -1000]
AuditIncomplete:
  govcloud_audit_incomplete_timestamp_seconds{cause="gap"}: [-4000, 0]
AuditNotStored:
  govcloud_audit_store_failed{cause="No space left on device"}: [0, 1]
AuditNearLimit:
  govcloud_audit_limit_bytes: 100
  govcloud_audit_bytes{host="a"}: 40
  govcloud_audit_bytes{host="a@b"}: [39, 41]
AuditDeletedEarly:
  govcloud_audit_deleted_timestamp_seconds{host="a@b"}: [-90000, 0]
FsyncOff:
  govcloud_pg_fsync: [1, 0]
ArchiveCommandChanged:
  govcloud_pg_archives_to_backups{instance="a"}: [1, 0]
  up{job="patroni",instance="a",stanza="db"}: 1
  govcloud_pg_archives_to_backups{instance="without-backups"}: 0
  up{job="patroni",instance="without-backups"}: 1
DailyBackupOld:
  patroni_primary{stanza="db",full_backup="daily"}: 1
  govcloud_backup_timestamp_seconds{stanza="db",kind="full"}: [-170000, -180000]
  patroni_primary{stanza="other",full_backup="weekly"}: 1
  govcloud_backup_timestamp_seconds{stanza="other",kind="full"}: -180000
DrillNotPassed:
  govcloud_drill_passed{scenario="cut",instance="was-away"}: [0, 1]
  govcloud_drill_timestamp_seconds{scenario="cut",instance="was-away"}: 1
  govcloud_drill_passed{scenario="cut",instance="a"}: [1, 0]
  govcloud_drill_timestamp_seconds{scenario="cut",instance="a"}: 2
ScheduledDrillMissed:
  govcloud_drill_schedule_window_seconds{schedule="weekly",calendar="Sat"}: 7200
  govcloud_drill_schedule_first_timestamp_seconds{schedule="weekly",calendar="Sat"}: -900000
  govcloud_drill_scheduled_next_timestamp_seconds{schedule="weekly",calendar="Sat",instance="was-away"}: -600000
  govcloud_drill_scheduled_next_timestamp_seconds{schedule="weekly",calendar="Sat",instance="a"}: [-6700, -7200]
ScheduledDrillRefused:
  govcloud_drill_scheduled_timestamp_seconds{schedule="weekly",controller="a",outcome="refused"}: 2
  govcloud_drill_scheduled_next_timestamp_seconds{schedule="weekly",controller="a",outcome="refused"}: 900
  govcloud_drill_scheduled_next_timestamp_seconds{schedule="weekly",controller="b",outcome="passed"}: [900, 1]
ScheduledDrillFailed:
  govcloud_drill_scheduled_timestamp_seconds{schedule="weekly",controller="a",outcome="failed"}: 2
  govcloud_drill_scheduled_timestamp_seconds{schedule="weekly",controller="b",outcome="passed"}: [3, 1]
  govcloud_drill_scheduled_timestamp_seconds{schedule="weekly",controller="b",outcome="refused"}: 4
ScheduledDrillUnfinished:
  govcloud_drill_scheduled_timestamp_seconds{schedule="weekly",outcome="running",instance="was-away"}: -7200
  govcloud_drill_scheduled_timestamp_seconds{schedule="weekly",outcome="passed",instance="a"}: [-7000, -600000]
RestoreRehearsalFailed:
  govcloud_restore_rehearsal_passed{database="db",instance="was-away"}: [0, 1]
  govcloud_restore_rehearsal_timestamp_seconds{database="db",instance="was-away"}: 1
  govcloud_restore_rehearsal_passed{database="db",instance="a"}: [1, 0]
  govcloud_restore_rehearsal_timestamp_seconds{database="db",instance="a"}: 2
RestoreRehearsalOverdue:
  govcloud_restore_rehearsal_timestamp_seconds{database="db",instance="was-away"}: -4000000
  govcloud_restore_rehearsal_timestamp_seconds{database="db",instance="a"}: [-3000000, -3100000]
NotReadyToRecover:
  govcloud_readiness_passed{controller="dr",check="ssh",instance="was-away"}: [0, 1]
  govcloud_readiness_timestamp_seconds{controller="dr",instance="was-away"}: 1
  govcloud_readiness_passed{controller="dr",check="ssh",instance="a"}: [1, 0]
  govcloud_readiness_timestamp_seconds{controller="dr",instance="a"}: 2
  govcloud_readiness_passed{controller="main",check="ssh",instance="a"}: 1
  govcloud_readiness_timestamp_seconds{controller="main",instance="a"}: 3
ReadinessCheckStopped:
  govcloud_readiness_timestamp_seconds{controller="dr",instance="was-away"}: -90000
  govcloud_readiness_timestamp_seconds{controller="dr",instance="a"}: [-10000, -11000]
  govcloud_readiness_timestamp_seconds{controller="main",instance="a"}: 0
ServerPointTooOld:
  govcloud_copy_point_timestamp_seconds{protected="a",server="1",instance="was-away"}: -9000
  govcloud_copy_point_timestamp_seconds{protected="a",server="1",instance="a"}: [0+30, 100]
  govcloud_copy_rpo_seconds{protected="a",server="1",instance="a"}: 60
ServerTestBootFailed:
  govcloud_copy_test_failed{protected="a",server="1"}: [0, 1]
ServerTestBootOverdue:
  govcloud_copy_test_deadline_timestamp_seconds{protected="a",server="1"}: [500, 400]
DataFlowStopped:
  govcloud_flow_problem{flow="copying",code="busy"}: 1
  govcloud_flow_problem{flow="a",code="columns-differ"}: [_, 1]
DataFlowRowsDiffer:
  govcloud_flow_differing_rows{flow="a"}: [0, 3]
DataFlowBehind:
  govcloud_flow_max_lag_seconds{flow="a"}: 60
  govcloud_flow_current_timestamp_seconds{flow="a",instance="former-primary"}: 1
  govcloud_flow_current_timestamp_seconds{flow="a",instance="primary"}: [0+30, 0]
MysqlNoPrimary:
  govcloud_mysql_serving{instance="a"}: [1, 0]
  govcloud_mysql_serving{instance="b"}: 0
MysqlMemberOffline:
  govcloud_mysql_online: [1, 0]
MysqlWritesStalled:
  govcloud_mysql_unconfirmed_seconds: [30, 31]
MysqlMemberBehind:
  govcloud_mysql_lag_seconds: [30, 31]
MysqlBackupOld:
  govcloud_mysql_backup_timestamp_seconds{instance="a"}: [0+30, -7200]
  govcloud_mysql_backup_timestamp_seconds{instance="b"}: -9000
MysqlBackupCopyOld:
  govcloud_mysql_backup_copy_timestamp_seconds: [-90000, -180000]
MysqlTableUnwritable:
  govcloud_mysql_unwritable_tables: [0, 1]
MysqlTenantOveruse:
  govcloud_mysql_overuse_timestamp_seconds: [0, 1]
MysqlTransactionsSaved:
  govcloud_mysql_saved_transactions: [0, 3]
  govcloud_diverged_transactions{path="a.sql"}: [_, 3]
  govcloud_diverged_transactions{path="timeline-2",instance="postgresql"}: 100
CacheNoPrimary:
  govcloud_redis_serving: [1, 0]
CacheReplicaDown:
  govcloud_redis_serving: 0
  govcloud_redis_replicating: [1, 0]
