---
# The label `rule` names the rule of `govcloud status` that corresponds to the alert.
# ../templates/alerts.yml.j2 adds the label `drill` when it installs these rules.
groups:
  - name: databases
    rules:
      - alert: NoPrimary
        expr: >-
          count by (service, cluster) (up{job="patroni"})
          unless on (cluster) (patroni_primary + patroni_standby_leader > 0)
        for: 30s
        labels: {rule: S01, severity: critical}
        annotations:
          summary: "{{ $labels.cluster }} has no leader"
          summary_zh: "{{ $labels.cluster }} 没有主节点"
      - alert: SeveralPrimaries
        expr: sum by (service) (patroni_primary) > 1
        for: 20s
        labels: {rule: S01, severity: critical}
        annotations:
          summary: "{{ $labels.service }} has more than one primary"
          summary_zh: "{{ $labels.service }} 的主库不止一个"
      - alert: NoSynchronousStandby
        expr: govcloud_pg_synchronous_standbys{sync="city"} == 0 and govcloud_pg_in_recovery == 0
        for: 30s
        labels: {rule: S02, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no synchronous standby"
          summary_zh: "{{ $labels.instance }} 没有同步备库"
      - alert: DatabaseDown
        expr: max by (service, site, instance) (up{job=~"patroni|postgresql"} == 0 or patroni_postgres_running == 0 or pg_up == 0)
        for: 30s
        labels: {rule: S03, severity: critical}
        annotations:
          summary: "PostgreSQL, Patroni or the exporter on {{ $labels.instance }} does not answer"
          summary_zh: "{{ $labels.instance }} 上的 PostgreSQL、Patroni 或指标导出器没有应答"
      - alert: ReplicaBehind
        expr: (patroni_xlog_replayed_location > 0) < on (service) group_left max by (service) (patroni_xlog_location offset 45s)
        for: 15s
        labels: {rule: S04, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is more than 30 s behind the primary"
          summary_zh: "{{ $labels.instance }} 落后主库超过 30 秒"
      - alert: ReplicaNotStreaming
        expr: patroni_postgres_streaming == 0 and patroni_primary == 0
        for: 30s
        labels: {rule: S04, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} receives no WAL"
          summary_zh: "{{ $labels.instance }} 没有收到 WAL"
      - alert: TimelinesDiffer
        expr: max by (service, cluster) (patroni_postgres_timeline) != min by (service, cluster) (patroni_postgres_timeline > 0)
        for: 1m
        labels: {rule: S05, severity: warning}
        annotations:
          summary: "The servers of {{ $labels.cluster }} are on different timelines"
          summary_zh: "{{ $labels.cluster }} 的服务器处于不同时间线"
      - alert: PatroniTooOld
        expr: patroni_version < 40100
        labels: {rule: S06, severity: warning}
        annotations:
          summary: "Patroni on {{ $labels.instance }} is older than 4.1"
          summary_zh: "{{ $labels.instance }} 上的 Patroni 低于 4.1"
      - alert: FailoverPaused
        expr: max by (service, cluster) (patroni_is_paused) == 1
        for: 30s
        labels: {rule: S07, severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} will not fail over. Run patronictl resume"
          summary_zh: "{{ $labels.cluster }} 不会自动切换。请执行 patronictl resume"
      - alert: FailoverAgentDown
        expr: timestamp(govcloud_failover_agent_timestamp_seconds) - govcloud_failover_agent_timestamp_seconds > 30
        for: 30s
        labels: {rule: S91, severity: warning}
        annotations:
          summary: "The failover agent on {{ $labels.instance }} is not running"
          summary_zh: "{{ $labels.instance }} 上的切换代理未运行"
      - alert: AutomaticFailover
        expr: max by (scope, from, to) (govcloud_failover_last_timestamp_seconds) > time() - 3600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.scope }} failed over from {{ $labels.from }} to {{ $labels.to }} within the last hour"
          summary_zh: "{{ $labels.scope }} 在一小时内由 {{ $labels.from }} 自动切换至 {{ $labels.to }}"
      - alert: FailoverRateLimitReached
        expr: max by (scope) (govcloud_failovers_remaining) == 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.scope }} fails over repeatedly; its next failover waits for the lease"
          summary_zh: "{{ $labels.scope }} 反复切换；下一次切换须等待租约到期"
      - alert: SynchronousCommitWeakened
        expr: govcloud_pg_weak_commit_settings{sync="city"} > 0
        labels: {rule: S08, severity: critical}
        annotations:
          summary: "Commits on {{ $labels.instance }} do not wait for a standby. govcloud status shows the responsible setting"
          summary_zh: "{{ $labels.instance }} 的提交不等待备库。govcloud status 会指出相应设置"
      - alert: FsyncOff
        expr: govcloud_pg_fsync == 0
        labels: {rule: S08, severity: critical}
        annotations:
          summary: "Commits on {{ $labels.instance }} are not flushed to disk, because fsync is off"
          summary_zh: "{{ $labels.instance }} 已关闭 fsync，提交不落盘"
      - alert: CommitSettingsUnknown
        expr: pg_up == 1 unless on (instance) govcloud_pg_weak_commit_settings
        for: 1m
        labels: {rule: S08, severity: warning}
        annotations:
          summary: "The exporter on {{ $labels.instance }} cannot read the settings of PostgreSQL"
          summary_zh: "{{ $labels.instance }} 上的指标导出器无法读取 PostgreSQL 的设置"
      - alert: ArchiveBehind
        expr: govcloud_pg_archive_wait_seconds > 300 and govcloud_pg_in_recovery == 0
        labels: {rule: S09, severity: warning}
        annotations:
          summary: "WAL on {{ $labels.instance }} has waited five minutes to be archived"
          summary_zh: "{{ $labels.instance }} 的 WAL 等待归档已超过五分钟"
      - alert: ArchiveCommandChanged
        expr: govcloud_pg_archives_to_backups == 0 and on (instance) up{job="patroni", stanza!=""}
        labels: {rule: S09, severity: critical}
        annotations:
          summary: "The archive_command of {{ $labels.instance }} does not archive to the backup repositories"
          summary_zh: "{{ $labels.instance }} 的 archive_command 不指向备份库"
      - alert: SlotLosesWal
        expr: govcloud_pg_endangered_slots > 0
        labels: {rule: S10, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} no longer keeps WAL that a replica needs"
          summary_zh: "{{ $labels.instance }} 不再保留副本所需的 WAL"
      - alert: DiskNearlyFull
        expr: node_filesystem_avail_bytes{mountpoint=~"/|/var/lib/.+|/srv.*", fstype!="tmpfs"} < clamp_min(node_filesystem_size_bytes / 20, 2^29)
        for: 30s
        labels: {rule: S10, severity: critical}
        annotations:
          summary: "{{ $labels.mountpoint }} on {{ $labels.instance }} has less than 5% or 512 MB left"
          summary_zh: "{{ $labels.instance }} 的 {{ $labels.mountpoint }} 剩余不足 5% 或 512 MB"
      - alert: DiskFillsUp
        expr: >-
          predict_linear(node_filesystem_avail_bytes{mountpoint=~"/|/var/lib/.+|/srv.*", fstype!="tmpfs"}[2d:1h], 14 * 86400) < 0
          and node_filesystem_avail_bytes < node_filesystem_size_bytes / 2
        labels: {rule: S10, severity: warning}
        annotations:
          summary: "At this rate, {{ $labels.mountpoint }} on {{ $labels.instance }} is full within two weeks"
          summary_zh: "按当前速度，{{ $labels.instance }} 的 {{ $labels.mountpoint }} 将在两周内写满"
      - alert: ArchiveQueueOld
        expr: time() - govcloud_archive_queue_oldest_timestamp_seconds > 300
        labels: {rule: S09, severity: warning}
        annotations:
          summary: "WAL of {{ $labels.instance }} has not reached {{ $labels.repository }} for five minutes"
          summary_zh: "{{ $labels.instance }} 的 WAL 已五分钟未送达 {{ $labels.repository }}"
      - alert: ConnectionsNearlyUsed
        expr: govcloud_pg_connections / govcloud_pg_max_connections > 0.9
        labels: {rule: S16, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses over 90% of max_connections"
          summary_zh: "{{ $labels.instance }} 的连接数已超过 max_connections 的 90%"
      - alert: TransactionIdsOld
        expr: govcloud_pg_xid_age > 1e9
        labels: {rule: S17, severity: critical}
        annotations:
          summary: "Transaction ids on {{ $labels.instance }} are halfway to wraparound. Find what holds back vacuum"
          summary_zh: "{{ $labels.instance }} 的事务 ID 已达回卷上限的一半。请查明阻碍 vacuum 的原因"
      - alert: PoolerDown
        expr: probe_success{job="pooler"} == 0
        for: 30s
        labels: {rule: S18, severity: critical}
        annotations:
          summary: "The connection pooler on {{ $labels.instance }} accepts no connections"
          summary_zh: "{{ $labels.instance }} 上的连接池不接受连接"
  - name: mysql-and-redis
    rules:
      - alert: MysqlNoPrimary
        expr: sum by (service) (govcloud_mysql_serving) != 1
        for: 45s
        labels: {rule: S42, severity: critical}
        annotations:
          summary: "{{ $labels.service }} does not have exactly one member that serves clients"
          summary_zh: "{{ $labels.service }} 提供服务的成员不是恰好一个"
      - alert: MysqlMemberOffline
        expr: govcloud_mysql_online == 0 or time() - govcloud_mysql_agent_timestamp_seconds > 120
        for: 1m
        labels: {rule: S43, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not online in its group"
          summary_zh: "{{ $labels.instance }} 未在组内在线"
      - alert: MysqlMemberBehind
        expr: govcloud_mysql_lag_seconds > 30
        for: 1m
        labels: {rule: S44, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is more than 30 s behind"
          summary_zh: "{{ $labels.instance }} 落后超过 30 秒"
      - alert: MysqlBackupOld
        expr: time() - max by (service) (govcloud_mysql_backup_timestamp_seconds) > 3600
        for: 1m
        labels: {rule: S45, severity: critical}
        annotations:
          summary: "{{ $labels.service }} has had no backup for an hour"
          summary_zh: "{{ $labels.service }} 已一小时没有备份"
      - alert: MysqlTableUnwritable
        expr: govcloud_mysql_unwritable_tables > 0
        for: 1m
        labels: {rule: S46, severity: warning}
        annotations:
          summary: "{{ $labels.service }} has tables that accept no writes. govcloud status names them"
          summary_zh: "{{ $labels.service }} 有无法写入的表。govcloud status 会列出这些表"
      - alert: MysqlTransactionsSaved
        expr: govcloud_mysql_saved_transactions > 0
        labels: {rule: S47, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has saved transactions that its group lacks. govcloud status names the file"
          summary_zh: "{{ $labels.instance }} 保存了组内缺少的事务。govcloud status 会指出该文件"
      - alert: CacheNoPrimary
        expr: sum by (service, cache) (govcloud_redis_serving) != 1
        for: 45s
        labels: {rule: S48, severity: critical}
        annotations:
          summary: "The cache {{ $labels.cache }} does not have exactly one primary"
          summary_zh: "缓存 {{ $labels.cache }} 的主节点不是恰好一个"
      - alert: CacheReplicaDown
        expr: govcloud_redis_serving + govcloud_redis_replicating == 0
        for: 1m
        labels: {rule: S49, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} neither serves nor replicates the cache {{ $labels.cache }}"
          summary_zh: "{{ $labels.instance }} 既未提供也未复制缓存 {{ $labels.cache }}"
  - name: watches
    rules:
      - alert: DatabaseWritesStalled
        expr: govcloud_write_stalled_seconds{component="postgresql"} > 0
        labels: {rule: S92, severity: critical}
        annotations:
          summary: "PostgreSQL on {{ $labels.instance }} completes no writes: {{ $labels.cause }}. Run govcloud recover"
          summary_zh: "{{ $labels.instance }} 上的 PostgreSQL 无法完成写入：{{ $labels.cause }}。请执行 govcloud recover"
      - alert: EtcdWritesStalled
        expr: govcloud_write_stalled_seconds{component="etcd"} > 0
        labels: {rule: S20, severity: critical}
        annotations:
          summary: "etcd on {{ $labels.instance }} completes no writes: {{ $labels.cause }}. Run govcloud recover"
          summary_zh: "{{ $labels.instance }} 上的 etcd 无法完成写入：{{ $labels.cause }}。请执行 govcloud recover"
      - alert: ObjectWritesStalled
        expr: govcloud_write_stalled_seconds{component="object-store"} > 0
        labels: {rule: S57, severity: critical}
        annotations:
          summary: "The object server on {{ $labels.instance }} completes no writes: {{ $labels.cause }}. Run govcloud recover"
          summary_zh: "{{ $labels.instance }} 上的对象服务器无法完成写入：{{ $labels.cause }}。请执行 govcloud recover"
      - alert: StallWatchDown
        expr: timestamp(govcloud_stall_watch_timestamp_seconds) - govcloud_stall_watch_timestamp_seconds > 30
        for: 30s
        labels: {rule: S93, severity: warning}
        annotations:
          summary: "The stall watch of {{ $labels.component }} on {{ $labels.instance }} has stopped or cannot finish its checks"
          summary_zh: "{{ $labels.instance }} 上的 {{ $labels.component }} 写入停滞监视已停止或无法完成检查"
      - alert: TenantWatchDown
        expr: timestamp(govcloud_tenant_watch_timestamp_seconds) - govcloud_tenant_watch_timestamp_seconds > 30
        for: 30s
        labels: {rule: S93, severity: warning}
        annotations:
          summary: "The tenant watch on {{ $labels.instance }} has stopped or cannot finish its checks"
          summary_zh: "{{ $labels.instance }} 上的租户监视已停止或无法完成检查"
      - alert: RewindRefused
        expr: govcloud_rewind_refused > 0
        labels: {rule: S94, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot rejoin until its diverged commits are saved: {{ $labels.reason }}"
          summary_zh: "{{ $labels.instance }} 的分叉提交无法保存，暂不能重新加入集群：{{ $labels.reason }}"
      - alert: DivergedCommitsSaved
        expr: govcloud_diverged_transactions
        labels: {rule: S97, severity: warning}
        annotations:
          summary: "Review the {{ $value }} transaction(s) in {{ $labels.path }} on {{ $labels.instance }}, which the primary lacks"
          summary_zh: "请核对 {{ $labels.instance }} 的 {{ $labels.path }} 中主库缺少的 {{ $value }} 个事务"
      - alert: TenantSessionsEnded
        expr: govcloud_tenant_overuse_timestamp_seconds{action="ended"} > time() - 3600
        labels: {rule: S98, severity: warning}
        annotations:
          summary: "Sessions of role {{ $labels.owner }} on {{ $labels.instance }} were ended to protect the others: {{ $labels.resource }}"
          summary_zh: "为保护其他部门，已终止角色 {{ $labels.owner }} 在 {{ $labels.instance }} 上的会话：{{ $labels.resource }}"
      - alert: TenantOveruse
        expr: govcloud_tenant_overuse_timestamp_seconds{action="reported"} > time() - 60
        for: 4m
        labels: {rule: S98, severity: warning}
        annotations:
          summary: "Role {{ $labels.owner }} overuses a shared resource of {{ $labels.instance }}: {{ $labels.resource }}"
          summary_zh: "角色 {{ $labels.owner }} 过度占用 {{ $labels.instance }} 的共享资源：{{ $labels.resource }}"
  - name: etcd
    rules:
      - alert: EtcdNoQuorum
        expr: >-
          (sum by (service, cluster) (etcd_server_has_leader) or 0 * count by (service, cluster) (up{job="etcd"}))
          <= count by (service, cluster) (up{job="etcd"}) / 2
        for: 20s
        labels: {rule: S11, severity: critical}
        annotations:
          summary: "No majority of {{ $labels.cluster }} has a leader"
          summary_zh: "{{ $labels.cluster }} 没有多数成员认同的领导者"
      - alert: EtcdNoMargin
        expr: sum by (service, cluster) (etcd_server_has_leader) == floor((count by (service, cluster) (up{job="etcd"}) > 2) / 2) + 1
        for: 30s
        labels: {rule: S12, severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} loses quorum if one more member fails"
          summary_zh: "{{ $labels.cluster }} 再失去一个成员即停止"
      - alert: EtcdMemberDown
        expr: up{job="etcd"} == 0 or etcd_server_has_leader == 0
        for: 30s
        labels: {rule: S13, severity: warning}
        annotations:
          summary: "etcd on {{ $labels.instance }} does not answer or has no leader"
          summary_zh: "{{ $labels.instance }} 上的 etcd 没有应答或没有领导者"
      - alert: EtcdAlarm
        expr: max by (service, cluster) (probe_failed_due_to_regex{job="etcd-alarms"}) == 1
        labels: {rule: S14, severity: critical}
        annotations:
          summary: "{{ $labels.cluster }} accepts no writes (NOSPACE or CORRUPT), so no database can fail over. See govcloud status"
          summary_zh: "{{ $labels.cluster }} 拒绝写入（NOSPACE 或 CORRUPT），数据库无法切换。请查看 govcloud status"
      - alert: EtcdFilterDown
        expr: govcloud_etcd_filter_up{application=""} == 0
        for: 30s
        labels: {rule: S19, severity: warning}
        annotations:
          summary: "The etcd access filter on {{ $labels.instance }} is not running"
          summary_zh: "{{ $labels.instance }} 上的 etcd 访问过滤器未运行"
      - alert: EtcdNearlyFull
        expr: etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes > 0.8
        labels: {rule: S15, severity: warning}
        annotations:
          summary: "etcd on {{ $labels.instance }} uses over 80% of its quota"
          summary_zh: "{{ $labels.instance }} 上的 etcd 已用配额超过 80%"
  - name: entrances
    rules:
      - alert: NameNotAnswered
        expr: probe_dns_answer_rrs{job="dns"} == 0
        for: 30s
        labels: {rule: S21, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} returns no address for {{ $labels.name }}"
          summary_zh: "{{ $labels.instance }} 未返回 {{ $labels.name }} 的地址"
      - alert: NameLeadsToUnready
        expr: probe_success{job="dns-answer"} == 1 and on (server) probe_http_status_code{job="app"} != 200
        for: 30s
        labels: {rule: S22, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} sends clients to {{ $labels.server }}, which is not ready"
          summary_zh: "{{ $labels.instance }} 将客户端指向未就绪的 {{ $labels.server }}"
      - alert: NameHasOtherTtl
        expr: probe_success{job="dns"} == 0 and probe_dns_answer_rrs > 0
        for: 30s
        labels: {rule: S23, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer {{ $labels.name }} with the declared TTL"
          summary_zh: "{{ $labels.instance }} 应答 {{ $labels.name }} 的 TTL 与声明不符"
      - alert: ProxyLeadsNowhere
        expr: up{job="proxy"} == 0 or haproxy_backend_active_servers{proxy=~".+-write"} == 0
        for: 30s
        labels: {rule: S24, severity: critical}
        annotations:
          summary: "The proxy on {{ $labels.instance }} is down or has no server for writes"
          summary_zh: "{{ $labels.instance }} 上的代理已停止或没有可写入的服务器"
      - alert: ProxiesDisagree
        expr: count by (proxy) (count by (proxy, server) (haproxy_server_status{proxy=~".+-write", state="UP"} == 1)) > 1
        for: 30s
        labels: {rule: S25, severity: critical}
        annotations:
          summary: "{{ $labels.proxy }} routes writes to more than one server"
          summary_zh: "{{ $labels.proxy }} 指向不止一台服务器"
      - alert: ProxyLeadsToReplica
        expr: >-
          haproxy_server_status{proxy=~".+-write", state="UP"} == 1
          and on (server) label_replace(patroni_primary == 0, "server", "$1", "instance", "(.+)")
        for: 30s
        labels: {rule: S26, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} sends writes to the replica {{ $labels.server }}"
          summary_zh: "{{ $labels.instance }} 将写入指向副本 {{ $labels.server }}"
      - alert: ApplicationNotReady
        expr: probe_success{job="app"} == 0
        for: 30s
        labels: {rule: S31, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          summary_zh: "{{ $labels.instance }} 未就绪"
  # The departments' applications. The job `application` requests the readiness path as a client would.
  - name: applications
    rules:
      - alert: ManagedInstanceNotReady
        expr: >-
          max by (service, site, instance) (probe_success{job="application-agent"} == 0 or (probe_success{job="application"} == 0
          and on (instance) probe_http_status_code{job="application-agent"} == 200))
        for: 1m
        labels: {rule: S32, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is neither ready nor on standby. govcloud status shows the reason"
          summary_zh: "{{ $labels.instance }} 既未就绪也未待命。govcloud status 会给出原因"
      - alert: SelfManagedInstanceNotReady
        expr: >-
          probe_success{job="application", managed="false"} == 0
          unless on (service) probe_success{job="application", run="one"} == 1
        for: 1m
        labels: {rule: S33, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer on its readiness path"
          summary_zh: "{{ $labels.instance }} 的就绪路径没有正常应答"
      - alert: SingleInstanceNotRunning
        expr: max by (service) (probe_http_status_code{job="application-agent", run="one"} == bool 200) == 0
        for: 1m
        labels: {rule: S34, severity: critical}
        annotations:
          summary: "No instance of {{ $labels.service }} is ready"
          summary_zh: "{{ $labels.service }} 没有就绪的实例"
      - alert: SingleInstanceRunsTwice
        expr: >-
          count by (service) (probe_http_status_code{job="application-agent", run="one"} == 200
          or probe_success{job="application", run="one", managed="false"} == 1) > 1
        for: 30s
        labels: {rule: S34, severity: critical}
        annotations:
          summary: "More than one instance of {{ $labels.service }} is ready"
          summary_zh: "{{ $labels.service }} 就绪的实例不止一个"
      - alert: ApplicationDatabaseDown
        expr: >-
          group by (service, database_service) (up{job=~"application|application-agent", database_service!=""})
          unless on (database_service) label_replace(
            patroni_primary == 1 or govcloud_mysql_serving == 1, "database_service", "$1", "service", "(.+)")
        for: 30s
        labels: {rule: S35, severity: critical}
        annotations:
          summary: "{{ $labels.service }} is down, because its database {{ $labels.database_service }} has no primary"
          summary_zh: "{{ $labels.service }} 已中断，其数据库 {{ $labels.database_service }} 没有主库"
      - alert: ApplicationNameLeadsToUnready
        expr: >-
          probe_success{job="dns-answer"} == 1 and on (server) probe_success{job="application"} == 0
          and on (application) probe_success{job="application"} == 1
        for: 30s
        labels: {rule: S36, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} sends clients to {{ $labels.server }}, which is not ready"
          summary_zh: "{{ $labels.instance }} 将客户端指向未就绪的 {{ $labels.server }}"
      - alert: ApplicationJobFailed
        expr: max by (service) (probe_failed_due_to_regex{job="application-jobs"}) == 1
        labels: {rule: S37, severity: warning}
        annotations:
          summary: "The last run of a job of {{ $labels.service }} failed or was missed. govcloud status names the job"
          summary_zh: "{{ $labels.service }} 的某个定时任务最近一次执行失败。govcloud status 会指出该任务"
      - alert: DatabaseNearSizeLimit
        expr: max by (service, database) (govcloud_database_size_bytes / govcloud_database_limit_bytes) > 0.9
        for: 5m
        labels: {rule: S38, severity: warning}
        annotations:
          summary: "The database {{ $labels.database }} uses over 90% of its size limit. Raise size_gb"
          summary_zh: "数据库 {{ $labels.database }} 已用容量超过上限的 90%。请调大 size_gb"
      - alert: DatabaseOverSizeLimit
        expr: max by (service, database) (govcloud_database_over_limit) > 0
        labels: {rule: S38, severity: critical}
        annotations:
          summary: "The database {{ $labels.database }} is over its size limit and refuses writes. Raise size_gb or free space"
          summary_zh: "数据库 {{ $labels.database }} 超过容量上限，已拒绝写入。请调大 size_gb 或释放空间"
      - alert: ApplicationCertificateExpiring
        expr: >-
          min by (service) (probe_ssl_earliest_cert_expiry{job="application-domain"}
          or probe_ssl_earliest_cert_expiry{job="application", managed="false"}) - time() < 30 * 86400
        labels: {rule: S39, severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.service }} expires within 30 days"
          summary_zh: "{{ $labels.service }} 的证书将在 30 天内到期"
  - name: backups
    rules:
      - alert: BackupMissing
        expr: >-
          max by (service, stanza) (patroni_primary{stanza!=""}) == 1
          unless on (stanza) (govcloud_backup_timestamp_seconds{kind="full"} and on (stanza) govcloud_archive_timestamp_seconds)
        for: 5m
        labels: {rule: S51, severity: critical}
        annotations:
          summary: "{{ $labels.stanza }} has no known full backup with archived WAL"
          summary_zh: "未发现 {{ $labels.stanza }} 的全量备份及 WAL"
      - alert: BackupOld
        expr: >-
          max by (service, stanza) (patroni_primary{stanza!=""}) == 1 and on (stanza) (
          time() - max by (stanza, instance) (govcloud_backup_timestamp_seconds) > 2 * 86400
          or time() - govcloud_backup_timestamp_seconds{kind="full"} > 8 * 86400)
        labels: {rule: S52, severity: warning}
        annotations:
          summary: "{{ $labels.stanza }} has had no backup for 2 days, or no full one for 8 days"
          summary_zh: "{{ $labels.stanza }} 已 2 天没有备份，或 8 天没有全量备份"
      - alert: BackupFailing
        expr: govcloud_backup_failures > 2 and on (stanza) patroni_primary == 1
        labels: {rule: S52, severity: warning}
        annotations:
          summary: "A backup of {{ $labels.stanza }} at {{ $labels.instance }} has failed {{ $value }} times"
          summary_zh: "{{ $labels.stanza }} 在 {{ $labels.instance }} 的备份已失败 {{ $value }} 次"
      - alert: BackupBudgetTight
        expr: >-
          govcloud_backup_used_bytes > 0.9 * govcloud_backup_budget_bytes
          or time() - govcloud_backup_expired_early_timestamp_seconds < 86400
        for: 5m
        labels: {rule: S63, severity: warning}
        annotations:
          summary: "The backups at {{ $labels.instance }} are near their budget or were expired early. Raise volume_gb"
          summary_zh: "{{ $labels.instance }} 的备份接近配额或已被提前清理。请增大 volume_gb"
      - alert: BackupBudgetExhausted
        expr: govcloud_backup_used_bytes >= govcloud_backup_budget_bytes
        labels: {rule: S63, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has used its backup budget and refuses WAL and backups. Raise volume_gb"
          summary_zh: "{{ $labels.instance }} 的备份配额已用尽，拒绝接收 WAL 与备份。请增大 volume_gb"
      - alert: BackupBudgetNotEnforced
        expr: time() - govcloud_backup_budget_timestamp_seconds > 3600
        for: 5m
        labels: {rule: S63, severity: warning}
        annotations:
          summary: "govcloud-backup-budget has not completed on {{ $labels.instance }} for an hour"
          summary_zh: "{{ $labels.instance }} 的 govcloud-backup-budget 已一小时未成功执行"
      - alert: ArchiveWalLost
        expr: time() - (govcloud_archive_lost_timestamp_seconds > 0) < 86400
        labels: {rule: S64, severity: critical}
        annotations:
          summary: "WAL of {{ $labels.instance }} did not reach {{ $labels.repository }} ({{ $labels.reason }}): that archive has a gap"
          summary_zh: "{{ $labels.instance }} 的 WAL 未送达 {{ $labels.repository }}（{{ $labels.reason }}）：该归档存在缺口"
      - alert: DailyBackupOld
        expr: >-
          max by (service, stanza) (patroni_primary{full_backup="daily"}) == 1
          and on (stanza) time() - govcloud_backup_timestamp_seconds{kind="full"} > 2 * 86400
        labels: {rule: S52, severity: warning}
        annotations:
          summary: "{{ $labels.stanza }} has had no full backup for 2 days, and its tier requires one each day"
          summary_zh: "{{ $labels.stanza }} 已 2 天没有全量备份，而其等级要求每天一次"
  # A monitoring server that was down has older results than the others, so the newest result is used.
  - name: drills
    rules:
      - alert: DrillNotPassed
        expr: max by (scenario) (govcloud_drill_passed and topk by (scenario) (1, govcloud_drill_timestamp_seconds)) == 0
        labels: {severity: warning}
        annotations:
          summary: "The last drill {{ $labels.scenario }} did not pass. See govcloud drill history"
          summary_zh: "最近一次演练 {{ $labels.scenario }} 未通过。请查看 govcloud drill history"
      # Each attempt reports when the next one is due. Before the first attempt, the time noted by `deploy` is used.
      - alert: ScheduledDrillMissed
        expr: >-
          max by (schedule) (time() - (
          max by (schedule, calendar) (govcloud_drill_scheduled_next_timestamp_seconds)
          or min by (schedule, calendar) (govcloud_drill_schedule_first_timestamp_seconds))
          > max by (schedule, calendar) (govcloud_drill_schedule_window_seconds))
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The scheduled drill {{ $labels.schedule }} did not start within its window. Check the controller and its timer"
          summary_zh: "定时演练 {{ $labels.schedule }} 未在时间窗口内启动。请检查控制端及其定时器"
      # A refusal does not count if another attempt ran the drill for the same scheduled time or a later one.
      - alert: ScheduledDrillRefused
        expr: >-
          max by (schedule, controller, code) (topk by (schedule) (1, govcloud_drill_scheduled_timestamp_seconds{outcome="refused"}))
          unless on (schedule) max by (schedule) (govcloud_drill_scheduled_next_timestamp_seconds{outcome!="refused"})
          >= max by (schedule) (govcloud_drill_scheduled_next_timestamp_seconds{outcome="refused"})
        labels: {severity: warning}
        annotations:
          summary: "The scheduled drill {{ $labels.schedule }} was refused on {{ $labels.controller }} ({{ $labels.code }}). See the journal of its unit"
          summary_zh: "定时演练 {{ $labels.schedule }} 在 {{ $labels.controller }} 上被拒绝（{{ $labels.code }}）。请查看其 systemd 单元的日志"
      - alert: ScheduledDrillFailed
        expr: >-
          max by (schedule, controller, code) (govcloud_drill_scheduled_timestamp_seconds{outcome="failed"}
          and topk by (schedule) (1, govcloud_drill_scheduled_timestamp_seconds{outcome!="refused"}))
        labels: {severity: warning}
        annotations:
          summary: "The scheduled drill {{ $labels.schedule }} did not pass on {{ $labels.controller }} ({{ $labels.code }}). See the journal of its unit"
          summary_zh: "定时演练 {{ $labels.schedule }} 在 {{ $labels.controller }} 上未通过（{{ $labels.code }}）。请查看其 systemd 单元的日志"
      - alert: ScheduledDrillUnfinished
        expr: >-
          time() - max by (schedule, controller) (govcloud_drill_scheduled_timestamp_seconds{outcome="running"}
          and topk by (schedule) (1, govcloud_drill_scheduled_timestamp_seconds{outcome!="refused"})) > 2 * 3600
        labels: {severity: warning}
        annotations:
          summary: >-
            The scheduled drill {{ $labels.schedule }} started on {{ $labels.controller }} over 2 hours ago and has reported no result.
            See govcloud drill history
          summary_zh: "定时演练 {{ $labels.schedule }} 在 {{ $labels.controller }} 上启动已超过 2 小时，仍未报告结果。请查看 govcloud drill history"
      - alert: RestoreRehearsalFailed
        expr: >-
          max by (database) (govcloud_restore_rehearsal_passed
          and topk by (database) (1, govcloud_restore_rehearsal_timestamp_seconds)) == 0
        labels: {severity: critical}
        annotations:
          summary: "The last rehearsed restore of {{ $labels.database }} did not pass. Run govcloud restore --rehearse"
          summary_zh: "{{ $labels.database }} 最近一次恢复演练未通过。请执行 govcloud restore --rehearse"
      - alert: RestoreRehearsalOverdue
        expr: time() - max by (database) (govcloud_restore_rehearsal_timestamp_seconds) > 35 * 86400
        labels: {severity: warning}
        annotations:
          summary: "No restore of {{ $labels.database }} was rehearsed for 35 days. Check its timer"
          summary_zh: "{{ $labels.database }} 已 35 天没有恢复演练。请检查其定时器"
  - name: hosts
    rules:
      - alert: RepositoryDown
        expr: probe_success{job="repository"} == 0
        for: 30s
        labels: {rule: S41, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} serves no packages"
          summary_zh: "{{ $labels.instance }} 无法提供软件包"
      - alert: SiteUnreachable
        expr: count by (site, to) (govcloud_round_trip_seconds) unless on (site, to) govcloud_round_trip_seconds >= 0
        for: 15s
        labels: {rule: S61, severity: critical}
        annotations:
          summary: "{{ $labels.site }} cannot reach {{ $labels.to }}"
          summary_zh: "{{ $labels.site }} 无法连通 {{ $labels.to }}"
      - alert: LinkSlow
        expr: min by (site, to) (govcloud_round_trip_seconds) > 1.5 * max by (site, to) (govcloud_declared_round_trip_seconds) + 0.001
        for: 1m
        labels: {rule: S62, severity: warning}
        annotations:
          summary: "The round trip from {{ $labels.site }} to {{ $labels.to }} is longer than declared"
          summary_zh: "{{ $labels.site }} 到 {{ $labels.to }} 的往返时延超过声明"
      - alert: HostDown
        expr: up{job="node"} == 0
        for: 20s
        labels: {rule: S71, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          summary_zh: "{{ $labels.instance }} 没有应答"
      - alert: ClockOff
        expr: abs(node_time_seconds - timestamp(node_time_seconds)) > 5
        for: 30s
        labels: {rule: S72, severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is more than 5 s off"
          summary_zh: "{{ $labels.instance }} 的时钟偏差超过 5 秒"
      - alert: CertificateExpiring
        expr: >-
          min by (service, site, instance) (probe_ssl_last_chain_expiry_timestamp_seconds{job!~"application.*"}
          or govcloud_certificate_expiry_timestamp_seconds) - time() < 30 * 86400
        labels: {rule: S73, severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} or its CA expires within 30 days. Run govcloud secrets renew"
          summary_zh: "{{ $labels.instance }} 的证书或其 CA 将在 30 天内到期。请执行 govcloud secrets renew"
      - alert: NoTimeSource
        expr: govcloud_time_source{declared="1"} == 0
        for: 15s
        labels: {rule: S74, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not synchronised with a time server"
          summary_zh: "没有时间服务器为 {{ $labels.instance }} 校时"
      - alert: UnitStopped
        # The other units have alerts on the service that they provide.
        expr: >-
          node_systemd_unit_state{state="active",
          name=~"(nftables|pgbackrest|govcloud-(archive|flows|lease-agent)).service|govcloud-(backup-.+|catchup|log-upkeep|round-trips).timer"} == 0
        for: 1m
        labels: {rule: S75, severity: warning}
        annotations:
          summary: "{{ $labels.name }} is not running on {{ $labels.instance }}. Run govcloud recover"
          summary_zh: "{{ $labels.instance }} 上的 {{ $labels.name }} 未运行。请执行 govcloud recover"
  - name: objects
    rules:
      - alert: ObjectServerApart
        expr: up{job="objects"} == 0 or govcloud_objects_unreachable_servers > 0
        for: 30s
        labels: {rule: S53, severity: warning}
        annotations:
          summary: "The object store on {{ $labels.instance }} is down or cannot reach another server"
          summary_zh: "{{ $labels.instance }} 上的对象存储已停止或无法连接其他服务器"
      - alert: ObjectsLackCopies
        expr: govcloud_objects_in_sync == 0
        for: 5m
        labels: {rule: S54, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has been copying objects to the other servers for five minutes"
          summary_zh: "{{ $labels.instance }} 向其他服务器复制对象已持续五分钟"
      - alert: ObjectStoreFull
        expr: govcloud_objects_free_bytes < 2^24
        labels: {rule: S55, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} accepts no new objects. Raise volume_gb"
          summary_zh: "{{ $labels.instance }} 不再接收新对象。请调大 volume_gb"
      - alert: FileHistoryNearlyFull
        expr: govcloud_objects_history_percent >= 80
        labels: {rule: S58, severity: warning}
        annotations:
          summary: "The history of a bucket or folder on {{ $labels.instance }} is nearly full. Find it with govcloud restore, and raise history_gb"
          summary_zh: "{{ $labels.instance }} 上某存储桶或文件夹的历史版本即将用满。请用 govcloud restore 查找，并调大 history_gb"
      - alert: ObjectsWrittenAlone
        expr: govcloud_objects_alone == 1
        labels: {rule: S56, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} acknowledges writes with only one replica"
          summary_zh: "{{ $labels.instance }} 仅凭一份副本即确认写入"
  - name: monitoring
    rules:
      - alert: Heartbeat
        expr: vector(1)
        labels: {severity: none}
        annotations:
          summary: "Always fires, to show that alerts reach Alertmanager"
          summary_zh: "始终触发，用于确认告警能到达 Alertmanager"
      - alert: PrometheusDown
        expr: up{job="prometheus"} == 0
        for: 30s
        labels: {rule: S81, severity: warning}
        annotations:
          summary: "Prometheus on {{ $labels.instance }} does not answer"
          summary_zh: "{{ $labels.instance }} 上的 Prometheus 没有应答"
      - alert: ProbesDown
        expr: max(up{job=~"certificate|app|application.*|dns|etcd-alarms|repository"}) == 0
        for: 30s
        labels: {rule: S81, severity: warning}
        annotations:
          summary: "The blackbox exporter of a monitoring server does not answer"
          summary_zh: "某台监控服务器的 blackbox 导出器没有应答"
      - alert: AlertmanagerDown
        expr: up{job="alertmanager"} == 0
        for: 30s
        labels: {rule: S82, severity: warning}
        annotations:
          summary: "Alertmanager on {{ $labels.instance }} does not answer"
          summary_zh: "{{ $labels.instance }} 上的 Alertmanager 没有应答"
      - alert: WebhookFailing
        expr: >-
          sum by (service) (increase(alertmanager_notification_requests_failed_total[2m]))
          / sum by (service) (increase(alertmanager_notification_requests_total[2m])) > 0.99
        for: 30s
        labels: {rule: S83, severity: critical}
        annotations:
          summary: "The webhook of {{ $labels.service }} accepts no alerts"
          summary_zh: "{{ $labels.service }} 的 webhook 不接收告警"
      - alert: LogsMissing
        expr: >-
          up{job="node"} == 1 unless on (instance) label_replace(
          count by (host) (time() - govcloud_log_timestamp_seconds < 900) >= scalar(sum(up{job="prometheus"})),
          "instance", "$1", "host", "(.+)")
        for: 5m
        labels: {rule: S84, severity: warning}
        annotations:
          summary: "A monitoring server has had no logs from {{ $labels.instance }} for 15 minutes"
          summary_zh: "某台监控服务器已 15 分钟未收到 {{ $labels.instance }} 的日志"
  - name: data-flows
    rules:
      - alert: DataFlowStopped
        expr: max by (flow, code) (govcloud_flow_problem{code!~"busy|unreachable"})
        for: 1m
        labels: {rule: S95, severity: warning}
        annotations:
          summary: "The data flow {{ $labels.flow }} is not replicating ({{ $labels.code }})"
          summary_zh: "数据流 {{ $labels.flow }} 未在复制（{{ $labels.code }}）"
      - alert: DataFlowRowsDiffer
        expr: max by (flow) (govcloud_flow_differing_rows) > 0
        labels: {rule: S95, severity: critical}
        annotations:
          summary: "{{ $value }} rows differ between the ends of the data flow {{ $labels.flow }}"
          summary_zh: "数据流 {{ $labels.flow }} 两端有 {{ $value }} 行不一致"
      # The limit is recorded from the topology, so this also fires for a flow that no host reports.
      - alert: DataFlowBehind
        expr: >-
          govcloud_flow_max_lag_seconds unless on (flow)
          (time() - max by (flow) (max_over_time(govcloud_flow_current_timestamp_seconds[1h]))
          <= on (flow) govcloud_flow_max_lag_seconds)
        for: 1m
        labels: {rule: S96, severity: warning}
        annotations:
          summary: "The lag of the data flow {{ $labels.flow }} is unknown or above its limit"
          summary_zh: "数据流 {{ $labels.flow }} 的延迟未知或已超限"
