---
# The label `rule` names the rule of `govcloud status` that corresponds to the alert.
# ../templates/alerts.yml.j2 adds the label `drill` when it installs these rules.
# `make docs` generates docs/reference/alerts.md from this file. `runbook_url` is a path in the repository, because the
# manual has no address that an offline cloud could reach.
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
          action: "Run `govcloud recover`, and confirm its repairs and recovery plan. Do not promote a standby by hand. See docs/runbooks/recover.md"
          action_zh: "执行 `govcloud recover`，确认其修复和恢复方案。不要手工提升备库。参见 docs/zh/recover.md"
          runbook_url: docs/reference/alerts.md#noprimary
      - alert: SeveralPrimaries
        expr: sum by (service) (patroni_primary) > 1
        for: 20s
        labels: {rule: S01, severity: critical}
        annotations:
          summary: "{{ $labels.service }} has more than one primary"
          summary_zh: "{{ $labels.service }} 的主库不止一个"
          action: >-
            This may be split-brain. Run `govcloud recover` now. Do not lift a fence or reinitialise a server, because each primary may hold
            acknowledged writes. See docs/runbooks/recover.md
          action_zh: "可能已发生脑裂，请立即执行 `govcloud recover`。不要解除隔离或重新初始化服务器，因为每个主库都可能存有已确认的写入。参见 docs/zh/recover.md"
          runbook_url: docs/reference/alerts.md#severalprimaries
      - alert: NoSynchronousStandby
        expr: govcloud_pg_synchronous_standbys{sync="city"} == 0 and govcloud_pg_in_recovery == 0
        for: 30s
        labels: {rule: S02, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no synchronous standby"
          summary_zh: "{{ $labels.instance }} 没有同步备库"
          action: "Run `govcloud recover` to restore the standby. Until then, commits wait for the DR site under `rpo: 0s`, or are on one server."
          action_zh: "执行 `govcloud recover` 恢复同步备库。在此之前，`rpo: 0s` 的提交须等待灾备中心，其他提交只保存在一台服务器上。"
          runbook_url: docs/reference/alerts.md#nosynchronousstandby
      - alert: DatabaseDown
        expr: max by (service, site, instance) (up{job=~"patroni|postgresql"} == 0 or patroni_postgres_running == 0 or pg_up == 0)
        for: 30s
        labels: {rule: S03, severity: critical}
        annotations:
          summary: "PostgreSQL, Patroni or the exporter on {{ $labels.instance }} does not answer"
          summary_zh: "{{ $labels.instance }} 上的 PostgreSQL、Patroni 或指标导出器没有应答"
          action: "Run `govcloud recover`. If the database does not start, read `journalctl -u patroni` on the host."
          action_zh: "执行 `govcloud recover`。若数据库无法启动，请在该主机上查看 `journalctl -u patroni`。"
          runbook_url: docs/reference/alerts.md#databasedown
      - alert: ReplicaBehind
        expr: (patroni_xlog_replayed_location > 0) < on (service) group_left max by (service) (patroni_xlog_location offset 45s)
        for: 15s
        labels: {rule: S04, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is more than 30 s behind the primary"
          summary_zh: "{{ $labels.instance }} 落后主库超过 30 秒"
          action: "Run `govcloud status` to see whether the lag is falling. If not, look for a bulk write, a slow link or a slow disk on the replica."
          action_zh: "执行 `govcloud status` 查看延迟是否在下降。若未下降，请排查批量写入、线路变慢或副本磁盘变慢。"
          runbook_url: docs/reference/alerts.md#replicabehind
      - alert: ReplicaNotStreaming
        expr: patroni_postgres_streaming == 0 and patroni_primary == 0
        for: 30s
        labels: {rule: S04, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} receives no WAL"
          summary_zh: "{{ $labels.instance }} 没有收到 WAL"
          action: >-
            Run `govcloud recover`. A replica normally catches up by itself; `journalctl -u govcloud-catchup` on it shows the progress or
            why it cannot. See docs/concepts/postgresql.md#catching-up-after-a-long-outage
          action_zh: >-
            执行 `govcloud recover`。副本通常会自行追平；在副本上执行 `journalctl -u govcloud-catchup` 可查看进度或无法追平的原因。参见
            docs/concepts/postgresql.md#catching-up-after-a-long-outage
          runbook_url: docs/reference/alerts.md#replicanotstreaming
      - alert: TimelinesDiffer
        expr: max by (service, cluster) (patroni_postgres_timeline) != min by (service, cluster) (patroni_postgres_timeline > 0)
        for: 1m
        labels: {rule: S05, severity: warning}
        annotations:
          summary: "The servers of {{ $labels.cluster }} are on different timelines"
          summary_zh: "{{ $labels.cluster }} 的服务器处于不同时间线"
          action: >-
            Run `govcloud recover`. A replica normally catches up by itself; `journalctl -u govcloud-catchup` on it shows the progress or
            why it cannot. See docs/concepts/postgresql.md#catching-up-after-a-long-outage
          action_zh: >-
            执行 `govcloud recover`。副本通常会自行追平；在副本上执行 `journalctl -u govcloud-catchup` 可查看进度或无法追平的原因。参见
            docs/concepts/postgresql.md#catching-up-after-a-long-outage
          runbook_url: docs/reference/alerts.md#timelinesdiffer
      - alert: PatroniTooOld
        expr: patroni_version < 40100
        labels: {rule: S06, severity: warning}
        annotations:
          summary: "Patroni on {{ $labels.instance }} is older than 4.1"
          summary_zh: "{{ $labels.instance }} 上的 Patroni 低于 4.1"
          action: "Run `govcloud bundle` and `govcloud deploy`. With this version, a former primary could win the election after a partition."
          action_zh: "执行 `govcloud bundle` 和 `govcloud deploy`。在此版本下，原主库可能在网络分区后赢得选举。"
          runbook_url: docs/reference/alerts.md#patronitooold
      - alert: FailoverPaused
        expr: max by (service, cluster) (patroni_is_paused) == 1
        for: 30s
        labels: {rule: S07, severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} will not fail over. Run patronictl resume"
          summary_zh: "{{ $labels.cluster }} 不会自动切换。请执行 patronictl resume"
          action: "Confirm that no maintenance is in progress, and run `sudo patronictl resume` on a database host."
          action_zh: "确认没有正在进行的维护后，在数据库主机上执行 `sudo patronictl resume`。"
          runbook_url: docs/reference/alerts.md#failoverpaused
      - alert: FailoverAgentDown
        expr: timestamp(govcloud_failover_agent_timestamp_seconds) - govcloud_failover_agent_timestamp_seconds > 30
        for: 30s
        labels: {rule: S91, severity: warning}
        annotations:
          summary: "The failover agent on {{ $labels.instance }} is not running"
          summary_zh: "{{ $labels.instance }} 上的切换代理未运行"
          action: >-
            Run `govcloud recover`, and read `journalctl -u govcloud-failover` on the host. Until then, a failover may have to wait for the
            lease to expire.
          action_zh: "执行 `govcloud recover`，并在该主机上查看 `journalctl -u govcloud-failover`。在此之前，切换可能须等待租约到期。"
          runbook_url: docs/reference/alerts.md#failoveragentdown
      - alert: AutomaticFailover
        expr: max by (scope, from, to) (govcloud_failover_last_timestamp_seconds) > time() - 3600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.scope }} failed over from {{ $labels.from }} to {{ $labels.to }} within the last hour"
          summary_zh: "{{ $labels.scope }} 在一小时内由 {{ $labels.from }} 自动切换至 {{ $labels.to }}"
          action: >-
            Run `govcloud status` to confirm that there is a synchronous standby again, and `govcloud recover` if not. Then find out why the
            former primary failed.
          action_zh: "执行 `govcloud status` 确认同步备库已恢复，否则执行 `govcloud recover`。然后查明原主库的故障原因。"
          runbook_url: docs/reference/alerts.md#automaticfailover
      - alert: FailoverRateLimitReached
        expr: max by (scope) (govcloud_failovers_remaining) == 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.scope }} fails over repeatedly; its next failover waits for the lease"
          summary_zh: "{{ $labels.scope }} 反复切换；下一次切换须等待租约到期"
          action: >-
            List the failovers with `govcloud drill history`, and repair the unstable host, storage or link. The limit is 3 in 10 minutes.
            See docs/concepts/postgresql.md#automatic-failover
          action_zh: "用 `govcloud drill history` 列出各次切换，修复不稳定的主机、存储或线路。上限为 10 分钟内 3 次。参见 docs/concepts/postgresql.md#automatic-failover"
          runbook_url: docs/reference/alerts.md#failoverratelimitreached
      - alert: SynchronousCommitWeakened
        expr: govcloud_pg_weak_commit_settings{sync="city"} > 0
        labels: {rule: S08, severity: critical}
        annotations:
          summary: "Commits on {{ $labels.instance }} do not wait for a standby. govcloud status shows the responsible setting"
          summary_zh: "{{ $labels.instance }} 的提交不等待备库。govcloud status 会指出相应设置"
          action: >-
            Reset `synchronous_commit` with the command that `govcloud status` prints; deployments fail until you do. Then reconnect the
            clients, because sessions keep the old value.
          action_zh: "用 `govcloud status` 给出的命令重置 `synchronous_commit`，否则部署会失败。然后让客户端重新连接，因为已有会话仍沿用旧值。"
          runbook_url: docs/reference/alerts.md#synchronouscommitweakened
      - alert: FsyncOff
        expr: govcloud_pg_fsync == 0
        labels: {rule: S08, severity: critical}
        annotations:
          summary: "Commits on {{ $labels.instance }} are not flushed to disk, because fsync is off"
          summary_zh: "{{ $labels.instance }} 已关闭 fsync，提交不落盘"
          action: "Turn `fsync` on with the command that `govcloud status` prints. A power cut can otherwise corrupt the database."
          action_zh: "用 `govcloud status` 给出的命令开启 `fsync`，否则断电可能损坏数据库。"
          runbook_url: docs/reference/alerts.md#fsyncoff
      - alert: CommitSettingsUnknown
        expr: pg_up == 1 unless on (instance) govcloud_pg_weak_commit_settings
        for: 1m
        labels: {rule: S08, severity: warning}
        annotations:
          summary: "The exporter on {{ $labels.instance }} cannot read the settings of PostgreSQL"
          summary_zh: "{{ $labels.instance }} 上的指标导出器无法读取 PostgreSQL 的设置"
          action: >-
            Run `govcloud status`, which checks the settings directly. Read the exporter's log on the host, and restore its configuration
            with `govcloud deploy --refresh --limit HOST`.
          action_zh: "执行 `govcloud status` 直接检查这些设置。查看该主机上指标导出器的日志，并用 `govcloud deploy --refresh --limit HOST` 恢复其配置。"
          runbook_url: docs/reference/alerts.md#commitsettingsunknown
      - alert: ArchiveBehind
        expr: govcloud_pg_archive_wait_seconds > 300 and govcloud_pg_in_recovery == 0
        labels: {rule: S09, severity: warning}
        annotations:
          summary: "WAL on {{ $labels.instance }} has waited five minutes to be archived"
          summary_zh: "{{ $labels.instance }} 的 WAL 等待归档已超过五分钟"
          action: >-
            Check the free space on the data volume, and look for errors of `archive_command` in PostgreSQL's log. See
            docs/runbooks/restore.md#wal-archiving
          action_zh: "检查数据卷的剩余空间，并在 PostgreSQL 日志中查找 `archive_command` 的错误。参见 docs/zh/restore.md#wal-归档"
          runbook_url: docs/reference/alerts.md#archivebehind
      - alert: ArchiveCommandChanged
        expr: govcloud_pg_archives_to_backups == 0 and on (instance) up{job="patroni", stanza!=""}
        labels: {rule: S09, severity: critical}
        annotations:
          summary: "The archive_command of {{ $labels.instance }} does not archive to the backup repositories"
          summary_zh: "{{ $labels.instance }} 的 archive_command 不指向备份库"
          action: >-
            Restore `archive_command` as `govcloud status` describes. Then take a full backup, because the archive may have a gap. See
            docs/runbooks/restore.md#schedule-and-retention
          action_zh: "按 `govcloud status` 的提示恢复 `archive_command`。归档可能存在缺口，随后请做一次全量备份。参见 docs/zh/restore.md#备份计划与保留期"
          runbook_url: docs/reference/alerts.md#archivecommandchanged
      - alert: SlotLosesWal
        expr: govcloud_pg_endangered_slots > 0
        labels: {rule: S10, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} no longer keeps WAL that a replica needs"
          summary_zh: "{{ $labels.instance }} 不再保留副本所需的 WAL"
          action: >-
            Run `govcloud recover` to bring the replica back. It then fetches the missing WAL from the archive, or is re-seeded. See
            docs/concepts/postgresql.md#catching-up-after-a-long-outage
          action_zh: "执行 `govcloud recover` 恢复该副本。副本随后会从归档获取缺少的 WAL，或被重建。参见 docs/concepts/postgresql.md#catching-up-after-a-long-outage"
          runbook_url: docs/reference/alerts.md#slotloseswal
      - alert: DiskNearlyFull
        expr: node_filesystem_avail_bytes{mountpoint=~"/|/var/lib/.+|/srv.*", fstype!="tmpfs"} < clamp_min(node_filesystem_size_bytes / 20, 2^29)
        for: 30s
        labels: {rule: S10, severity: critical}
        annotations:
          summary: "{{ $labels.mountpoint }} on {{ $labels.instance }} has less than 5% or 512 MB left"
          summary_zh: "{{ $labels.instance }} 的 {{ $labels.mountpoint }} 剩余不足 5% 或 512 MB"
          action: "Free space now, or for a data volume raise `volume_gb` and run `govcloud deploy`. Never delete files in `pg_wal`."
          action_zh: "立即释放空间；若是数据卷，也可调大 `volume_gb` 后执行 `govcloud deploy`。切勿删除 `pg_wal` 中的文件。"
          runbook_url: docs/reference/alerts.md#disknearlyfull
      - alert: DiskFillsUp
        expr: >-
          predict_linear(node_filesystem_avail_bytes{mountpoint=~"/|/var/lib/.+|/srv.*", fstype!="tmpfs"}[2d:1h], 14 * 86400) < 0
          and node_filesystem_avail_bytes < node_filesystem_size_bytes / 2
        labels: {rule: S10, severity: warning}
        annotations:
          summary: "At this rate, {{ $labels.mountpoint }} on {{ $labels.instance }} is full within two weeks"
          summary_zh: "按当前速度，{{ $labels.instance }} 的 {{ $labels.mountpoint }} 将在两周内写满"
          action: "Find what is growing. If the growth is expected, raise `volume_gb`, or `disk_gb` for a root disk, and run `govcloud deploy`."
          action_zh: "查明增长的来源。若属正常增长，请调大 `volume_gb`（系统盘为 `disk_gb`）后执行 `govcloud deploy`。"
          runbook_url: docs/reference/alerts.md#diskfillsup
      - alert: ArchiveQueueOld
        expr: time() - govcloud_archive_queue_oldest_timestamp_seconds > 300
        labels: {rule: S09, severity: warning}
        annotations:
          summary: "WAL of {{ $labels.instance }} has not reached {{ $labels.repository }} for five minutes"
          summary_zh: "{{ $labels.instance }} 的 WAL 已五分钟未送达 {{ $labels.repository }}"
          action: >-
            Run `govcloud recover`, and read `journalctl -u govcloud-archive` on the host. Check that the repository has space, because a
            full queue drops WAL. See docs/runbooks/restore.md#wal-archiving
          action_zh: "执行 `govcloud recover`，并在该主机上查看 `journalctl -u govcloud-archive`。确认备份库仍有空间，因为队列写满后会丢弃 WAL。参见 docs/zh/restore.md#wal-归档"
          runbook_url: docs/reference/alerts.md#archivequeueold
      - alert: ConnectionsNearlyUsed
        expr: govcloud_pg_connections / govcloud_pg_max_connections > 0.9
        labels: {rule: S16, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses over 90% of max_connections"
          summary_zh: "{{ $labels.instance }} 的连接数已超过 max_connections 的 90%"
          action: >-
            Find the role with the most sessions in `pg_stat_activity`, and reduce its pool. Raising the service's `connections` restarts
            each server.
          action_zh: "在 `pg_stat_activity` 中找出会话最多的角色，缩小其连接池。调大服务的 `connections` 会重启每台服务器。"
          runbook_url: docs/reference/alerts.md#connectionsnearlyused
      - alert: TransactionIdsOld
        expr: govcloud_pg_xid_age > 1e9
        labels: {rule: S17, severity: critical}
        annotations:
          summary: "Transaction ids on {{ $labels.instance }} are halfway to wraparound. Find what holds back vacuum"
          summary_zh: "{{ $labels.instance }} 的事务 ID 已达回卷上限的一半。请查明阻碍 vacuum 的原因"
          action: >-
            Find what blocks vacuum in `pg_stat_activity`, `pg_prepared_xacts` and `pg_replication_slots`. Resolve it, and run `VACUUM` in
            the oldest database.
          action_zh: "在 `pg_stat_activity`、`pg_prepared_xacts` 和 `pg_replication_slots` 中查找阻碍 vacuum 的原因。排除后，在事务 ID 最旧的数据库中执行 `VACUUM`。"
          runbook_url: docs/reference/alerts.md#transactionidsold
      - alert: PoolerDown
        expr: probe_success{job="pooler"} == 0
        for: 30s
        labels: {rule: S18, severity: critical}
        annotations:
          summary: "The connection pooler on {{ $labels.instance }} accepts no connections"
          summary_zh: "{{ $labels.instance }} 上的连接池不接受连接"
          action: "Run `govcloud recover`. If PgBouncer does not start, read its log on the host."
          action_zh: "执行 `govcloud recover`。若 PgBouncer 无法启动，请查看该主机上的相应日志。"
          runbook_url: docs/reference/alerts.md#poolerdown
  - name: mysql-and-redis
    rules:
      - alert: MysqlNoPrimary
        expr: sum by (service) (govcloud_mysql_serving) != 1
        for: 45s
        labels: {rule: S42, severity: critical}
        annotations:
          summary: "{{ $labels.service }} does not have exactly one member that serves clients"
          summary_zh: "{{ $labels.service }} 提供服务的成员不是恰好一个"
          action: >-
            Run `govcloud recover`. On a member, `sudo govcloud-mysql status` shows what each agent is waiting for. See
            docs/concepts/mysql.md#failures
          action_zh: "执行 `govcloud recover`。在任一成员上执行 `sudo govcloud-mysql status` 可查看各代理在等待什么。参见 docs/concepts/mysql.md#failures"
          runbook_url: docs/reference/alerts.md#mysqlnoprimary
      - alert: MysqlMemberOffline
        expr: govcloud_mysql_online == 0 or time() - govcloud_mysql_agent_timestamp_seconds > 120
        for: 1m
        labels: {rule: S43, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not online in its group"
          summary_zh: "{{ $labels.instance }} 未在组内在线"
          action: >-
            Run `govcloud recover`. On a member, `sudo govcloud-mysql status` shows what each agent is waiting for. See
            docs/concepts/mysql.md#failures
          action_zh: "执行 `govcloud recover`。在任一成员上执行 `sudo govcloud-mysql status` 可查看各代理在等待什么。参见 docs/concepts/mysql.md#failures"
          runbook_url: docs/reference/alerts.md#mysqlmemberoffline
      - alert: MysqlWritesStalled
        expr: govcloud_mysql_unconfirmed_seconds > 30
        labels: {rule: S43, severity: critical}
        annotations:
          summary: "{{ $labels.service }} completes no writes, because no other site confirms its commits"
          summary_zh: "{{ $labels.service }} 无法完成写入：没有其他中心确认其提交"
          action: "Run `govcloud status`. On the other members, check the volume and read `journalctl -u govcloud-mysql-agent`."
          action_zh: "执行 `govcloud status`。在其他成员上检查数据卷，并查看 `journalctl -u govcloud-mysql-agent`。"
          runbook_url: docs/reference/alerts.md#mysqlwritesstalled
      - alert: MysqlMemberBehind
        expr: govcloud_mysql_lag_seconds > 30
        for: 1m
        labels: {rule: S44, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is more than 30 s behind"
          summary_zh: "{{ $labels.instance }} 落后超过 30 秒"
          action: "Check the member's disk and link, and reduce bulk writes. The primary does not slow down for a replica."
          action_zh: "检查该成员的磁盘和线路，并减少批量写入。主库不会为副本降速。"
          runbook_url: docs/reference/alerts.md#mysqlmemberbehind
      - alert: MysqlBackupOld
        expr: time() - max by (service) (govcloud_mysql_backup_timestamp_seconds) > 3600
        for: 1m
        labels: {rule: S45, severity: critical}
        annotations:
          summary: "{{ $labels.service }} has had no backup for an hour"
          summary_zh: "{{ $labels.service }} 已一小时没有备份"
          action: "Read `journalctl -u govcloud-mysql-backup` on the primary. A backup needs a working object store."
          action_zh: "在主库上查看 `journalctl -u govcloud-mysql-backup`。备份要求对象存储正常。"
          runbook_url: docs/reference/alerts.md#mysqlbackupold
      - alert: MysqlBackupCopyOld
        expr: time() - max by (service) (govcloud_mysql_backup_copy_timestamp_seconds) > 48 * 3600
        for: 5m
        labels: {rule: S45, severity: warning}
        annotations:
          summary: "{{ $labels.service }} has had no daily copy for two days, so its restores get slower and its backups do not expire"
          summary_zh: "{{ $labels.service }} 已两天没有每日全量副本，恢复将变慢，备份也不会过期"
          action: "Read `journalctl -u govcloud-mysql-backup` on the primary. A copy needs over half of the data volume free."
          action_zh: "在主库上查看 `journalctl -u govcloud-mysql-backup`。全量副本要求数据卷有一半以上空闲。"
          runbook_url: docs/reference/alerts.md#mysqlbackupcopyold
      - alert: MysqlTableUnwritable
        expr: govcloud_mysql_unwritable_tables > 0
        for: 1m
        labels: {rule: S46, severity: warning}
        annotations:
          summary: "{{ $labels.service }} has tables that accept no writes. govcloud status names them"
          summary_zh: "{{ $labels.service }} 有无法写入的表。govcloud status 会列出这些表"
          action: "Have the department convert the tables that `govcloud status` lists to InnoDB, each with a primary key."
          action_zh: "请所属部门将 `govcloud status` 列出的表改为 InnoDB 并添加主键。"
          runbook_url: docs/reference/alerts.md#mysqltableunwritable
      - alert: MysqlTenantOveruse
        # The agent publishes a report for 30 s, and ended sessions for an hour.
        expr: govcloud_mysql_overuse_timestamp_seconds > 0
        for: 4m
        labels: {rule: S50, severity: warning}
        annotations:
          summary: "Account {{ $labels.owner }} overuses {{ $labels.resource }} of {{ $labels.instance }}: sessions {{ $labels.action }}"
          summary_zh: "账户 {{ $labels.owner }} 过度占用 {{ $labels.instance }} 的共享资源：{{ $labels.resource }}（{{ $labels.action }}）"
          action: "Ask the account's department to correct its workload. See docs/concepts/mysql.md#departments-on-a-shared-service"
          action_zh: "请该账户所属部门调整其负载。参见 docs/concepts/mysql.md#departments-on-a-shared-service"
          runbook_url: docs/reference/alerts.md#mysqltenantoveruse
      - alert: MysqlTransactionsSaved
        expr: govcloud_diverged_transactions and on (instance) govcloud_mysql_saved_transactions
        labels: {rule: S47, severity: warning}
        annotations:
          summary: "Review the {{ $value }} transaction(s) in {{ $labels.path }} on {{ $labels.instance }}, which its group lacks"
          summary_zh: "请核对 {{ $labels.instance }} 的 {{ $labels.path }} 中组内缺少的 {{ $value }} 个事务"
          action: "Read the file with the department, and re-enter what is missing. Then delete it, or create `FILE.reviewed` beside it."
          action_zh: "与所属部门核对该文件，补录缺失的数据。然后删除该文件，或在其旁创建 `FILE.reviewed`。"
          runbook_url: docs/reference/alerts.md#mysqltransactionssaved
      - alert: CacheNoPrimary
        expr: sum by (service, cache) (govcloud_redis_serving) != 1
        for: 45s
        labels: {rule: S48, severity: critical}
        annotations:
          summary: "The cache {{ $labels.cache }} does not have exactly one primary"
          summary_zh: "缓存 {{ $labels.cache }} 的主节点不是恰好一个"
          action: >-
            Run `govcloud recover`. If the alert persists, read `journalctl -u govcloud-redis-agent` on the cache's hosts. See
            docs/concepts/mysql.md#caches
          action_zh: "执行 `govcloud recover`。若告警持续，请在缓存主机上查看 `journalctl -u govcloud-redis-agent`。参见 docs/concepts/mysql.md#caches"
          runbook_url: docs/reference/alerts.md#cachenoprimary
      - alert: CacheReplicaDown
        expr: govcloud_redis_serving + govcloud_redis_replicating == 0
        for: 1m
        labels: {rule: S49, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} neither serves nor replicates the cache {{ $labels.cache }}"
          summary_zh: "{{ $labels.instance }} 既未提供也未复制缓存 {{ $labels.cache }}"
          action: >-
            Run `govcloud recover`. If the alert persists, read `journalctl -u govcloud-redis-agent` on the cache's hosts. See
            docs/concepts/mysql.md#caches
          action_zh: "执行 `govcloud recover`。若告警持续，请在缓存主机上查看 `journalctl -u govcloud-redis-agent`。参见 docs/concepts/mysql.md#caches"
          runbook_url: docs/reference/alerts.md#cachereplicadown
  - name: watches
    rules:
      - alert: DatabaseWritesStalled
        expr: govcloud_write_stalled_seconds{component="postgresql"} > 0
        labels: {rule: S92, severity: critical}
        annotations:
          summary: "PostgreSQL on {{ $labels.instance }} completes no writes: {{ $labels.cause }}. Run govcloud recover"
          summary_zh: "{{ $labels.instance }} 上的 PostgreSQL 无法完成写入：{{ $labels.cause }}。请执行 govcloud recover"
          action: >-
            Run `govcloud recover`, which handles `postgresql-hung` and `replication-hung`. For `volume-stalled` or `volume-failing`, also
            have the site's team repair the storage. See docs/runbooks/recover.md#writes-hang-or-fail
          action_zh: >-
            执行 `govcloud recover`，它可处理 `postgresql-hung` 和 `replication-hung`。若原因为 `volume-stalled` 或 `volume-failing`，还须请该中心的团队修复存储。参见
            docs/zh/recover.md
          runbook_url: docs/reference/alerts.md#databasewritesstalled
      - alert: EtcdWritesStalled
        expr: govcloud_write_stalled_seconds{component="etcd"} > 0
        labels: {rule: S20, severity: critical}
        annotations:
          summary: "etcd on {{ $labels.instance }} completes no writes: {{ $labels.cause }}. Run govcloud recover"
          summary_zh: "{{ $labels.instance }} 上的 etcd 无法完成写入：{{ $labels.cause }}。请执行 govcloud recover"
          action: "Have the site's team repair the storage, and run `govcloud recover`. After write errors (`volume-failing`), the host needs a reboot."
          action_zh: "请该中心的团队修复存储，然后执行 `govcloud recover`。出现写入错误（`volume-failing`）后须重启主机。"
          runbook_url: docs/reference/alerts.md#etcdwritesstalled
      - alert: ObjectWritesStalled
        expr: govcloud_write_stalled_seconds{component="object-store"} > 0
        labels: {rule: S57, severity: critical}
        annotations:
          summary: "The object server on {{ $labels.instance }} completes no writes: {{ $labels.cause }}. Run govcloud recover"
          summary_zh: "{{ $labels.instance }} 上的对象服务器无法完成写入：{{ $labels.cause }}。请执行 govcloud recover"
          action: "Have the site's team repair the storage, and run `govcloud recover`. After write errors (`volume-failing`), the host needs a reboot."
          action_zh: "请该中心的团队修复存储，然后执行 `govcloud recover`。出现写入错误（`volume-failing`）后须重启主机。"
          runbook_url: docs/reference/alerts.md#objectwritesstalled
      - alert: StallWatchDown
        expr: timestamp(govcloud_stall_watch_timestamp_seconds) - govcloud_stall_watch_timestamp_seconds > 30
        for: 30s
        labels: {rule: S93, severity: warning}
        annotations:
          summary: "The stall watch of {{ $labels.component }} on {{ $labels.instance }} has stopped or cannot finish its checks"
          summary_zh: "{{ $labels.instance }} 上的 {{ $labels.component }} 写入停滞监视已停止或无法完成检查"
          action: >-
            Run `govcloud recover`, and check that the host's root disk accepts writes. Until then, a stall on this host is not handled
            automatically.
          action_zh: "执行 `govcloud recover`，并确认该主机的系统盘可写。在此之前，该主机的写入停滞不会被自动处理。"
          runbook_url: docs/reference/alerts.md#stallwatchdown
      - alert: TenantWatchDown
        expr: timestamp(govcloud_tenant_watch_timestamp_seconds) - govcloud_tenant_watch_timestamp_seconds > 30
        for: 30s
        labels: {rule: S93, severity: warning}
        annotations:
          summary: "The tenant watch on {{ $labels.instance }} has stopped or cannot finish its checks"
          summary_zh: "{{ $labels.instance }} 上的租户监视已停止或无法完成检查"
          action: >-
            Run `govcloud recover`, and read `journalctl -u govcloud-tenant-watch` on the host. If logins fail, the lock table may be full.
            See docs/concepts/postgresql.md#if-the-watch-was-not-running
          action_zh: >-
            执行 `govcloud recover`，并在该主机上查看 `journalctl -u govcloud-tenant-watch`。若无法登录数据库，锁表可能已满。参见
            docs/concepts/postgresql.md#if-the-watch-was-not-running
          runbook_url: docs/reference/alerts.md#tenantwatchdown
      - alert: RewindRefused
        expr: govcloud_rewind_refused > 0
        labels: {rule: S94, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot rejoin until its diverged commits are saved: {{ $labels.reason }}"
          summary_zh: "{{ $labels.instance }} 的分叉提交无法保存，暂不能重新加入集群：{{ $labels.reason }}"
          action: >-
            Free space, or fix the error in `/var/lib/postgresql/diverged/.refused`. The host retries by itself.
          action_zh: "释放空间，或排除 `/var/lib/postgresql/diverged/.refused` 中的错误，主机会自行重试。"
          runbook_url: docs/reference/alerts.md#rewindrefused
      - alert: DivergedCommitsSaved
        expr: govcloud_diverged_transactions unless on (instance) govcloud_mysql_saved_transactions
        labels: {rule: S97, severity: warning}
        annotations:
          summary: "Review the {{ $value }} transaction(s) in {{ $labels.path }} on {{ $labels.instance }}, which the primary lacks"
          summary_zh: "请核对 {{ $labels.instance }} 的 {{ $labels.path }} 中主库缺少的 {{ $value }} 个事务"
          action: >-
            Query the saved database, and re-enter what is missing. Then delete its directory, or create the file `reviewed` in it. See
            docs/runbooks/recover.md#saved-commits
          action_zh: "查询已保存的数据库，补录缺失的数据。然后删除其目录，或在其中创建文件 `reviewed`。参见 docs/zh/recover.md"
          runbook_url: docs/reference/alerts.md#divergedcommitssaved
      - alert: NoRoomForDivergedWrites
        expr: govcloud_diverged_space_free_bytes < govcloud_diverged_space_needed_bytes
        for: 5m
        labels: {rule: S76, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no room to save diverged writes, so it could not rejoin after a failover"
          summary_zh: "{{ $labels.instance }} 没有空间保存分叉的写入，故障切换后将无法重新加入"
          action: "Delete saved copies that have been reviewed, or raise `volume_gb` and run `govcloud deploy`."
          action_zh: "删除已核对的保存副本，或调大 `volume_gb` 后执行 `govcloud deploy`。"
          runbook_url: docs/reference/alerts.md#noroomfordivergedwrites
      - alert: TenantSessionsEnded
        expr: govcloud_tenant_overuse_timestamp_seconds{action="ended"} > time() - 3600
        labels: {rule: S98, severity: warning}
        annotations:
          summary: "Sessions of role {{ $labels.owner }} on {{ $labels.instance }} were ended to protect the others: {{ $labels.resource }}"
          summary_zh: "为保护其他部门，已终止角色 {{ $labels.owner }} 在 {{ $labels.instance }} 上的会话：{{ $labels.resource }}"
          action: >-
            Ask the role's department to correct its workload. `journalctl -u govcloud-tenant-watch` has the details. For planned work, you
            can exempt the role. See docs/concepts/postgresql.md#departments-on-a-shared-database-cluster
          action_zh: >-
            请该角色所属部门调整其负载，详情见 `journalctl -u govcloud-tenant-watch`。若属计划内作业，可豁免该角色。参见
            docs/concepts/postgresql.md#departments-on-a-shared-database-cluster
          runbook_url: docs/reference/alerts.md#tenantsessionsended
      - alert: TenantOveruse
        expr: govcloud_tenant_overuse_timestamp_seconds{action="reported"} > time() - 60
        for: 4m
        labels: {rule: S98, severity: warning}
        annotations:
          summary: "Role {{ $labels.owner }} overuses a shared resource of {{ $labels.instance }}: {{ $labels.resource }}"
          summary_zh: "角色 {{ $labels.owner }} 过度占用 {{ $labels.instance }} 的共享资源：{{ $labels.resource }}"
          action: >-
            Ask the role's department to correct its workload. `journalctl -u govcloud-tenant-watch` has the details. For planned work, you
            can exempt the role. See docs/concepts/postgresql.md#departments-on-a-shared-database-cluster
          action_zh: >-
            请该角色所属部门调整其负载，详情见 `journalctl -u govcloud-tenant-watch`。若属计划内作业，可豁免该角色。参见
            docs/concepts/postgresql.md#departments-on-a-shared-database-cluster
          runbook_url: docs/reference/alerts.md#tenantoveruse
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
          action: >-
            Run `govcloud recover` now, because PostgreSQL cannot fail over. If two sites are lost, you need a second person's approval. See
            docs/runbooks/recover.md#two-sites-are-lost
          action_zh: "PostgreSQL 此时无法切换，请立即执行 `govcloud recover`。若两个中心失效，须由第二人批准。参见 docs/zh/recover.md"
          runbook_url: docs/reference/alerts.md#etcdnoquorum
      - alert: EtcdNoMargin
        expr: sum by (service, cluster) (etcd_server_has_leader) == floor((count by (service, cluster) (up{job="etcd"}) > 2) / 2) + 1
        for: 30s
        labels: {rule: S12, severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} loses quorum if one more member fails"
          summary_zh: "{{ $labels.cluster }} 再失去一个成员即停止"
          action: "Run `govcloud recover`, and read `journalctl -u etcd` on the failed member. Do not restart another member until it is back."
          action_zh: "执行 `govcloud recover`，并在故障成员上查看 `journalctl -u etcd`。在其恢复之前，不要重启其他成员。"
          runbook_url: docs/reference/alerts.md#etcdnomargin
      - alert: EtcdMemberDown
        expr: up{job="etcd"} == 0 or etcd_server_has_leader == 0
        for: 30s
        labels: {rule: S13, severity: warning}
        annotations:
          summary: "etcd on {{ $labels.instance }} does not answer or has no leader"
          summary_zh: "{{ $labels.instance }} 上的 etcd 没有应答或没有领导者"
          action: "Run `govcloud recover`, and read `journalctl -u etcd` on the failed member. Do not restart another member until it is back."
          action_zh: "执行 `govcloud recover`，并在故障成员上查看 `journalctl -u etcd`。在其恢复之前，不要重启其他成员。"
          runbook_url: docs/reference/alerts.md#etcdmemberdown
      - alert: EtcdAlarm
        expr: max by (service, cluster) (probe_failed_due_to_regex{job="etcd-alarms"}) == 1
        labels: {rule: S14, severity: critical}
        annotations:
          summary: "{{ $labels.cluster }} accepts no writes (NOSPACE or CORRUPT), so no database can fail over. See govcloud status"
          summary_zh: "{{ $labels.cluster }} 拒绝写入（NOSPACE 或 CORRUPT），数据库无法切换。请查看 govcloud status"
          action: >-
            Run `govcloud status` to see the alarm. For NOSPACE, run `govcloud deploy` or the printed commands. For CORRUPT, do not disarm
            the alarm until the damaged member is replaced. See docs/runbooks/manual-recovery.md#etcd-is-out-of-space
          action_zh: "执行 `govcloud status` 查看告警类型。若为 NOSPACE，执行 `govcloud deploy` 或其给出的命令。若为 CORRUPT，在替换损坏的成员之前不要解除告警。参见 docs/zh/manual-recovery.md"
          runbook_url: docs/reference/alerts.md#etcdalarm
      - alert: EtcdFilterDown
        expr: govcloud_etcd_filter_up{application=""} == 0
        for: 30s
        labels: {rule: S19, severity: warning}
        annotations:
          summary: "The etcd access filter on {{ $labels.instance }} is not running"
          summary_zh: "{{ $labels.instance }} 上的 etcd 访问过滤器未运行"
          action: "Run `govcloud recover` to restart `govcloud-etcd-filter`. Clients use the other members meanwhile."
          action_zh: "执行 `govcloud recover` 重启 `govcloud-etcd-filter`。在此期间，客户端会使用其他成员。"
          runbook_url: docs/reference/alerts.md#etcdfilterdown
      - alert: EtcdMembersDiffer
        # The members are scraped at different times, so one differs only if it trails another for the whole window.
        expr: >-
          max by (service, cluster) (min_over_time(etcd_mvcc_current_revision[1m]))
          > min by (service, cluster) (max_over_time(etcd_mvcc_current_revision[1m]) and etcd_server_has_leader == 1)
        for: 5m
        labels: {rule: S29, severity: critical}
        annotations:
          summary: "The members of etcd cluster {{ $labels.cluster }} stay at different revisions"
          summary_zh: "etcd 集群 {{ $labels.cluster }} 各成员的修订号持续不一致"
          action: "Run `govcloud status`. It compares the members' data, and names the diverged member and its repair."
          action_zh: "执行 `govcloud status`。该命令会比对各成员的数据，并给出不一致的成员及修复方法。"
          runbook_url: docs/reference/alerts.md#etcdmembersdiffer
      - alert: EtcdNearlyFull
        expr: etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes > 0.8
        labels: {rule: S15, severity: warning}
        annotations:
          summary: "etcd on {{ $labels.instance }} uses over 80% of its quota"
          summary_zh: "{{ $labels.instance }} 上的 etcd 已用配额超过 80%"
          action: >-
            Compact and defragment etcd with the commands that `govcloud status` prints. At the quota of 2 GiB, PostgreSQL can no longer
            fail over.
          action_zh: "用 `govcloud status` 给出的命令压缩 etcd 并整理碎片。达到 2 GiB 配额后，PostgreSQL 将无法切换。"
          runbook_url: docs/reference/alerts.md#etcdnearlyfull
  - name: entrances
    rules:
      - alert: NameNotAnswered
        expr: probe_dns_answer_rrs{job="dns"} == 0
        for: 30s
        labels: {rule: S21, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} returns no address for {{ $labels.name }}"
          summary_zh: "{{ $labels.instance }} 未返回 {{ $labels.name }} 的地址"
          action: "Run `govcloud recover`. If DNS still does not answer, read `journalctl -u pdns` on the host."
          action_zh: "执行 `govcloud recover`。若 DNS 仍无应答，请在该主机上查看 `journalctl -u pdns`。"
          runbook_url: docs/reference/alerts.md#namenotanswered
      - alert: NameLeadsToUnready
        expr: probe_success{job="dns-answer"} == 1 and on (server) probe_http_status_code{job="app"} != 200
        for: 30s
        labels: {rule: S22, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} sends clients to {{ $labels.server }}, which is not ready"
          summary_zh: "{{ $labels.instance }} 将客户端指向未就绪的 {{ $labels.server }}"
          action: "Run `govcloud recover`. Check that this DNS server can reach a ready instance, because it returns all addresses if it finds none."
          action_zh: "执行 `govcloud recover`。确认该 DNS 服务器能连通就绪的实例，因为找不到就绪实例时它会返回全部地址。"
          runbook_url: docs/reference/alerts.md#nameleadstounready
      - alert: NameHasOtherTtl
        expr: probe_success{job="dns"} == 0 and probe_dns_answer_rrs > 0
        for: 30s
        labels: {rule: S23, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer {{ $labels.name }} with the declared TTL"
          summary_zh: "{{ $labels.instance }} 应答 {{ $labels.name }} 的 TTL 与声明不符"
          action: "Restore the DNS configuration with `govcloud deploy --refresh --limit HOST`. A longer TTL delays clients after a failover."
          action_zh: "用 `govcloud deploy --refresh --limit HOST` 恢复 DNS 配置。TTL 过长会推迟客户端在切换后的恢复。"
          runbook_url: docs/reference/alerts.md#namehasotherttl
      - alert: ProxyLeadsNowhere
        expr: up{job="proxy"} == 0 or haproxy_backend_active_servers{proxy=~".+-write"} == 0
        for: 30s
        labels: {rule: S24, severity: critical}
        annotations:
          summary: "The proxy on {{ $labels.instance }} is down or has no server for writes"
          summary_zh: "{{ $labels.instance }} 上的代理已停止或没有可写入的服务器"
          action: "Run `govcloud recover`. If the database has a primary, read `journalctl -u haproxy -u govcloud-lease-agent` on the proxy host."
          action_zh: "执行 `govcloud recover`。若数据库已有主库，请在代理主机上查看 `journalctl -u haproxy -u govcloud-lease-agent`。"
          runbook_url: docs/reference/alerts.md#proxyleadsnowhere
      - alert: ProxiesDisagree
        expr: count by (proxy) (count by (proxy, server) (haproxy_server_status{proxy=~".+-write", state="UP"} == 1)) > 1
        for: 30s
        labels: {rule: S25, severity: critical}
        annotations:
          summary: "{{ $labels.proxy }} routes writes to more than one server"
          summary_zh: "{{ $labels.proxy }} 指向不止一台服务器"
          action: >-
            Run `govcloud recover`. On each proxy host, check that `govcloud-lease-agent` reaches etcd, and that `/etc/govcloud/route` names
            the cluster with the primary.
          action_zh: "执行 `govcloud recover`。在每台代理主机上确认 `govcloud-lease-agent` 能连通 etcd，且 `/etc/govcloud/route` 指向主库所在的集群。"
          runbook_url: docs/reference/alerts.md#proxiesdisagree
      - alert: ProxyLeadsToReplica
        expr: >-
          haproxy_server_status{proxy=~".+-write", state="UP"} == 1
          and on (server) label_replace(patroni_primary == 0, "server", "$1", "instance", "(.+)")
        for: 30s
        labels: {rule: S26, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} sends writes to the replica {{ $labels.server }}"
          summary_zh: "{{ $labels.instance }} 将写入指向副本 {{ $labels.server }}"
          action: >-
            Run `govcloud recover`. On each proxy host, check that `govcloud-lease-agent` reaches etcd, and that `/etc/govcloud/route` names
            the cluster with the primary.
          action_zh: "执行 `govcloud recover`。在每台代理主机上确认 `govcloud-lease-agent` 能连通 etcd，且 `/etc/govcloud/route` 指向主库所在的集群。"
          runbook_url: docs/reference/alerts.md#proxyleadstoreplica
      - alert: ApplicationNotReady
        expr: probe_success{job="app"} == 0
        for: 30s
        labels: {rule: S31, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          summary_zh: "{{ $labels.instance }} 未就绪"
          action: "Run `govcloud recover`. If the database is healthy, read `journalctl -u govcloud-app` on the host."
          action_zh: "执行 `govcloud recover`。若数据库健康，请在该主机上查看 `journalctl -u govcloud-app`。"
          runbook_url: docs/reference/alerts.md#applicationnotready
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
          action: >-
            Run `govcloud recover`, and read `journalctl -u govcloud-application` on the application's hosts. If an update failed, restore
            the earlier files and deploy.
          action_zh: "执行 `govcloud recover`，并在应用主机上查看 `journalctl -u govcloud-application`。若更新失败，请恢复原先的文件后重新部署。"
          runbook_url: docs/reference/alerts.md#managedinstancenotready
      - alert: SelfManagedInstanceNotReady
        expr: >-
          probe_success{job="application", managed="false"} == 0
          unless on (service) probe_success{job="application", run="one"} == 1
        for: 1m
        labels: {rule: S33, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer on its readiness path"
          summary_zh: "{{ $labels.instance }} 的就绪路径没有正常应答"
          action: "Check the application's dependencies with `govcloud status`. If they are healthy, notify its department, which operates the server."
          action_zh: "用 `govcloud status` 检查该应用的依赖项。若均健康，请通知运维该服务器的部门。"
          runbook_url: docs/reference/alerts.md#selfmanagedinstancenotready
      - alert: SingleInstanceNotRunning
        expr: max by (service) (probe_http_status_code{job="application-agent", run="one"} == bool 200) == 0
        for: 1m
        labels: {rule: S34, severity: critical}
        annotations:
          summary: "No instance of {{ $labels.service }} is ready"
          summary_zh: "{{ $labels.service }} 没有就绪的实例"
          action: >-
            Run `govcloud recover`, and read `journalctl -u govcloud-application` on the application's hosts. If an update failed, restore
            the earlier files and deploy.
          action_zh: "执行 `govcloud recover`，并在应用主机上查看 `journalctl -u govcloud-application`。若更新失败，请恢复原先的文件后重新部署。"
          runbook_url: docs/reference/alerts.md#singleinstancenotrunning
      - alert: SingleInstanceRunsTwice
        expr: >-
          count by (service) (probe_http_status_code{job="application-agent", run="one"} == 200
          or probe_success{job="application", run="one", managed="false"} == 1) > 1
        for: 30s
        labels: {rule: S34, severity: critical}
        annotations:
          summary: "More than one instance of {{ $labels.service }} is ready"
          summary_zh: "{{ $labels.service }} 就绪的实例不止一个"
          action: >-
            Find the instances with `govcloud status`, and stop all but one: on a managed host, stop `govcloud-application`. Have the
            department check for duplicate work.
          action_zh: "用 `govcloud status` 找出各实例，只保留一个；在托管主机上停止 `govcloud-application` 即可。请所属部门检查是否有重复处理。"
          runbook_url: docs/reference/alerts.md#singleinstancerunstwice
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
          action: "Run `govcloud recover` to restore the database's primary. Then check that the application has reconnected."
          action_zh: "执行 `govcloud recover` 恢复数据库的主库，然后确认应用已重新连接。"
          runbook_url: docs/reference/alerts.md#applicationdatabasedown
      - alert: ApplicationNameLeadsToUnready
        expr: >-
          probe_success{job="dns-answer"} == 1 and on (server) probe_success{job="application"} == 0
          and on (application) probe_success{job="application"} == 1
        for: 30s
        labels: {rule: S36, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} sends clients to {{ $labels.server }}, which is not ready"
          summary_zh: "{{ $labels.instance }} 将客户端指向未就绪的 {{ $labels.server }}"
          action: "Run `govcloud recover`. Check that this DNS server can reach a ready instance, because it returns all addresses if it finds none."
          action_zh: "执行 `govcloud recover`。确认该 DNS 服务器能连通就绪的实例，因为找不到就绪实例时它会返回全部地址。"
          runbook_url: docs/reference/alerts.md#applicationnameleadstounready
      - alert: ApplicationJobFailed
        expr: max by (service) (probe_failed_due_to_regex{job="application-jobs"}) == 1
        labels: {rule: S37, severity: warning}
        annotations:
          summary: "The last run of a job of {{ $labels.service }} failed or was missed. govcloud status names the job"
          summary_zh: "{{ $labels.service }} 的某个定时任务最近一次执行失败。govcloud status 会指出该任务"
          action: >-
            Find the job with `govcloud status`, and read `journalctl -u govcloud-job-NAME` on its host. Notify the department, because the
            run is not retried.
          action_zh: "用 `govcloud status` 找出该任务，并在其主机上查看 `journalctl -u govcloud-job-NAME`。本次执行不会重试，请通知所属部门。"
          runbook_url: docs/reference/alerts.md#applicationjobfailed
      - alert: DatabaseNearSizeLimit
        expr: max by (service, database) (govcloud_database_size_bytes / govcloud_database_limit_bytes) > 0.9
        for: 5m
        labels: {rule: S38, severity: warning}
        annotations:
          summary: "The database {{ $labels.database }} uses over 90% of its size limit. Raise size_gb"
          summary_zh: "数据库 {{ $labels.database }} 已用容量超过上限的 90%。请调大 size_gb"
          action: >-
            Raise `size_gb` and run `govcloud deploy`, or have the department free space. `DELETE` alone does not shrink a database. See
            docs/concepts/postgresql.md#size-limits
          action_zh: "调大 `size_gb` 后执行 `govcloud deploy`，或请所属部门释放空间。仅执行 `DELETE` 不会缩小数据库。参见 docs/concepts/postgresql.md#size-limits"
          runbook_url: docs/reference/alerts.md#databasenearsizelimit
      - alert: DatabaseOverSizeLimit
        expr: max by (service, database) (govcloud_database_over_limit) > 0
        labels: {rule: S38, severity: critical}
        annotations:
          summary: "The database {{ $labels.database }} is over its size limit and refuses writes. Raise size_gb or free space"
          summary_zh: "数据库 {{ $labels.database }} 超过容量上限，已拒绝写入。请调大 size_gb 或释放空间"
          action: >-
            Raise `size_gb` and run `govcloud deploy`, or have the department free space. `DELETE` alone does not shrink a database. See
            docs/concepts/postgresql.md#size-limits
          action_zh: "调大 `size_gb` 后执行 `govcloud deploy`，或请所属部门释放空间。仅执行 `DELETE` 不会缩小数据库。参见 docs/concepts/postgresql.md#size-limits"
          runbook_url: docs/reference/alerts.md#databaseoversizelimit
      - alert: ApplicationCertificateExpiring
        expr: >-
          min by (service) (probe_ssl_earliest_cert_expiry{job="application-domain"}
          or probe_ssl_earliest_cert_expiry{job="application", managed="false"}) - time() < 30 * 86400
        labels: {rule: S39, severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.service }} expires within 30 days"
          summary_zh: "{{ $labels.service }} 的证书将在 30 天内到期"
          action: >-
            For a managed application, store a new certificate with `govcloud app certificate` and deploy. For a self-managed one, export it
            with `govcloud app credentials` and have the department install it.
          action_zh: "托管应用：用 `govcloud app certificate` 保存新证书后部署。自管应用：用 `govcloud app credentials` 导出证书，交由所属部门安装。"
          runbook_url: docs/reference/alerts.md#applicationcertificateexpiring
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
          action: >-
            On the repository host, read `journalctl -u 'govcloud-backup-*'` and check the free space. Unless a backup is running, fix the
            cause and run `sudo systemctl start govcloud-backup-full@STANZA`.
          action_zh: "在备份库主机上查看 `journalctl -u 'govcloud-backup-*'` 并检查剩余空间。若没有正在进行的备份，请排除原因后执行 `sudo systemctl start govcloud-backup-full@STANZA`。"
          runbook_url: docs/reference/alerts.md#backupmissing
      - alert: BackupOld
        expr: >-
          max by (service, stanza) (patroni_primary{stanza!=""}) == 1 and on (stanza) (
          time() - max by (stanza, instance) (govcloud_backup_timestamp_seconds) > 2 * 86400
          or time() - govcloud_backup_timestamp_seconds{kind="full"} > 8 * 86400)
        labels: {rule: S52, severity: warning}
        annotations:
          summary: "{{ $labels.stanza }} has had no backup for 2 days, or no full one for 8 days"
          summary_zh: "{{ $labels.stanza }} 已 2 天没有备份，或 8 天没有全量备份"
          action: >-
            On the repository host, read `journalctl -u 'govcloud-backup-*'` and check the free space. Unless a backup is running, fix the
            cause and run `sudo systemctl start govcloud-backup-full@STANZA`.
          action_zh: "在备份库主机上查看 `journalctl -u 'govcloud-backup-*'` 并检查剩余空间。若没有正在进行的备份，请排除原因后执行 `sudo systemctl start govcloud-backup-full@STANZA`。"
          runbook_url: docs/reference/alerts.md#backupold
      - alert: BackupFailing
        expr: govcloud_backup_failures > 2 and on (stanza) patroni_primary == 1
        labels: {rule: S52, severity: warning}
        annotations:
          summary: "A backup of {{ $labels.stanza }} at {{ $labels.instance }} has failed {{ $value }} times"
          summary_zh: "{{ $labels.stanza }} 在 {{ $labels.instance }} 的备份已失败 {{ $value }} 次"
          action: >-
            On the repository host, read `journalctl -u 'govcloud-backup-*'` and check the free space. Unless a backup is running, fix the
            cause and run `sudo systemctl start govcloud-backup-full@STANZA`.
          action_zh: "在备份库主机上查看 `journalctl -u 'govcloud-backup-*'` 并检查剩余空间。若没有正在进行的备份，请排除原因后执行 `sudo systemctl start govcloud-backup-full@STANZA`。"
          runbook_url: docs/reference/alerts.md#backupfailing
      - alert: BackupBudgetTight
        expr: >-
          govcloud_backup_used_bytes > 0.9 * govcloud_backup_budget_bytes
          or time() - govcloud_backup_expired_early_timestamp_seconds < 86400
        for: 5m
        labels: {rule: S63, severity: warning}
        annotations:
          summary: "The backups at {{ $labels.instance }} are near their budget or were expired early. Raise volume_gb"
          summary_zh: "{{ $labels.instance }} 的备份接近配额或已被提前清理。请增大 volume_gb"
          action: "Raise the object store's `volume_gb` and run `govcloud deploy`. The volume grows online. See docs/runbooks/restore.md#disk-space"
          action_zh: "调大对象存储的 `volume_gb` 后执行 `govcloud deploy`，数据卷会在线扩容。参见 docs/zh/restore.md#磁盘空间"
          runbook_url: docs/reference/alerts.md#backupbudgettight
      - alert: BackupBudgetExhausted
        expr: govcloud_backup_used_bytes >= govcloud_backup_budget_bytes
        labels: {rule: S63, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has used its backup budget and refuses WAL and backups. Raise volume_gb"
          summary_zh: "{{ $labels.instance }} 的备份配额已用尽，拒绝接收 WAL 与备份。请增大 volume_gb"
          action: "Raise the object store's `volume_gb` and run `govcloud deploy`. The volume grows online. See docs/runbooks/restore.md#disk-space"
          action_zh: "调大对象存储的 `volume_gb` 后执行 `govcloud deploy`，数据卷会在线扩容。参见 docs/zh/restore.md#磁盘空间"
          runbook_url: docs/reference/alerts.md#backupbudgetexhausted
      - alert: BackupBudgetNotEnforced
        expr: time() - govcloud_backup_budget_timestamp_seconds > 3600
        for: 5m
        labels: {rule: S63, severity: warning}
        annotations:
          summary: "govcloud-backup-budget has not completed on {{ $labels.instance }} for an hour"
          summary_zh: "{{ $labels.instance }} 的 govcloud-backup-budget 已一小时未成功执行"
          action: "Run `govcloud recover`, and read `journalctl -u govcloud-backup-budget` on the host."
          action_zh: "执行 `govcloud recover`，并在该主机上查看 `journalctl -u govcloud-backup-budget`。"
          runbook_url: docs/reference/alerts.md#backupbudgetnotenforced
      - alert: ArchiveWalLost
        expr: time() - (govcloud_archive_lost_timestamp_seconds > 0) < 86400
        labels: {rule: S64, severity: critical}
        annotations:
          summary: "WAL of {{ $labels.instance }} did not reach {{ $labels.repository }} ({{ $labels.reason }}): that archive has a gap"
          summary_zh: "{{ $labels.instance }} 的 WAL 未送达 {{ $labels.repository }}（{{ $labels.reason }}）：该归档存在缺口"
          action: >-
            Make sure that the repository is reachable and has space. A backup then starts by itself, after which S64 passes in `govcloud
            status`. The alert lasts a day. See docs/runbooks/restore.md#wal-archiving
          action_zh: "确保该备份库可达且有空间。备份随后会自动开始，完成后 `govcloud status` 中的 S64 即通过。本告警会持续一天。参见 docs/zh/restore.md#wal-归档"
          runbook_url: docs/reference/alerts.md#archivewallost
      - alert: DailyBackupOld
        expr: >-
          max by (service, stanza) (patroni_primary{full_backup="daily"}) == 1
          and on (stanza) time() - govcloud_backup_timestamp_seconds{kind="full"} > 2 * 86400
        labels: {rule: S52, severity: warning}
        annotations:
          summary: "{{ $labels.stanza }} has had no full backup for 2 days, and its tier requires one each day"
          summary_zh: "{{ $labels.stanza }} 已 2 天没有全量备份，而其等级要求每天一次"
          action: >-
            On the repository host, read `journalctl -u 'govcloud-backup-*'` and check the free space. Unless a backup is running, fix the
            cause and run `sudo systemctl start govcloud-backup-full@STANZA`.
          action_zh: "在备份库主机上查看 `journalctl -u 'govcloud-backup-*'` 并检查剩余空间。若没有正在进行的备份，请排除原因后执行 `sudo systemctl start govcloud-backup-full@STANZA`。"
          runbook_url: docs/reference/alerts.md#dailybackupold
  # A monitoring server that was down has older results than the others, so the newest result is used.
      # `protect run --forever` publishes these once a minute. The newest report counts, because a monitoring server
      # that was away has an old one.
      - alert: ServerPointTooOld
        expr: >-
          time() - max by (protected, server) (govcloud_copy_point_timestamp_seconds)
          > max by (protected, server) (govcloud_copy_rpo_seconds)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The server {{ $labels.server }} of {{ $labels.protected }} has no known recovery point within its RPO"
          summary_zh: "{{ $labels.protected }} 的服务器 {{ $labels.server }} 没有已知的、在 RPO 之内的恢复点"
          action: >-
            Run `govcloud protect status` for the cause, and read `journalctl -u 'govcloud-protect-*'` on the controller.
            If the server is no longer protected, run `govcloud protect remove`.
          action_zh: "执行 `govcloud protect status` 查看原因，并在控制机上查看 `journalctl -u 'govcloud-protect-*'`。若该服务器已不再受保护，请执行 `govcloud protect remove`。"
          runbook_url: docs/reference/alerts.md#serverpointtooold
      - alert: ServerTestBootFailed
        expr: max by (protected, server) (govcloud_copy_test_failed) == 1
        labels: {severity: warning}
        annotations:
          summary: "The copy of the server {{ $labels.server }} of {{ $labels.protected }} failed its test boot"
          summary_zh: "{{ $labels.protected }} 的服务器 {{ $labels.server }} 的副本未通过启动测试"
          action: "Run `govcloud protect test` for that application, and correct what it reports. A pass resolves the alert."
          action_zh: "对该应用执行 `govcloud protect test`，并处理其报告的问题。测试通过后告警解除。"
          runbook_url: docs/reference/alerts.md#servertestbootfailed
      - alert: ServerTestBootOverdue
        expr: time() > max by (protected, server) (govcloud_copy_test_deadline_timestamp_seconds)
        labels: {severity: warning}
        annotations:
          summary: "The test boot of the server {{ $labels.server }} of {{ $labels.protected }} is overdue"
          summary_zh: "{{ $labels.protected }} 的服务器 {{ $labels.server }} 的启动测试已逾期"
          action: "Run `govcloud protect test --due`, and read `journalctl -u 'govcloud-test-boot-*'` on the controller."
          action_zh: "执行 `govcloud protect test --due`，并在控制机上查看 `journalctl -u 'govcloud-test-boot-*'`。"
          runbook_url: docs/reference/alerts.md#servertestbootoverdue
  - name: drills
    rules:
      - alert: DrillNotPassed
        expr: max by (scenario) (govcloud_drill_passed and topk by (scenario) (1, govcloud_drill_timestamp_seconds)) == 0
        labels: {severity: warning}
        annotations:
          summary: "The last drill {{ $labels.scenario }} did not pass. See govcloud drill history"
          summary_zh: "最近一次演练 {{ $labels.scenario }} 未通过。请查看 govcloud drill history"
          action: >-
            Check the cloud with `govcloud status`. Find the run with `govcloud drill history`, read its report, fix the cause and repeat
            the drill. A pass resolves the alert.
          action_zh: "用 `govcloud status` 检查云的状态。用 `govcloud drill history` 找到该次演练并查看报告，排除原因后重新演练。演练通过后告警解除。"
          runbook_url: docs/reference/alerts.md#drillnotpassed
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
          action: >-
            Check that the controller is on, and has the timer, the passphrase and a valid topology. Then run the drill by its name with
            `govcloud drill run`.
          action_zh: "确认控制机已开机，且具备定时器、口令和有效的拓扑。然后用 `govcloud drill run` 按名称执行该演练。"
          runbook_url: docs/reference/alerts.md#scheduleddrillmissed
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
          action: "Read `journalctl -u 'govcloud-drill-*'` on the controller. Fix the cause, and run the drill by its name with `govcloud drill run`."
          action_zh: "在控制机上查看 `journalctl -u 'govcloud-drill-*'`。排除原因后，用 `govcloud drill run` 按名称执行该演练。"
          runbook_url: docs/reference/alerts.md#scheduleddrillrefused
      - alert: ScheduledDrillFailed
        expr: >-
          max by (schedule, controller, code) (govcloud_drill_scheduled_timestamp_seconds{outcome="failed"}
          and topk by (schedule) (1, govcloud_drill_scheduled_timestamp_seconds{outcome!="refused"}))
        labels: {severity: warning}
        annotations:
          summary: "The scheduled drill {{ $labels.schedule }} did not pass on {{ $labels.controller }} ({{ $labels.code }}). See the journal of its unit"
          summary_zh: "定时演练 {{ $labels.schedule }} 在 {{ $labels.controller }} 上未通过（{{ $labels.code }}）。请查看其 systemd 单元的日志"
          action: >-
            Check the cloud with `govcloud status`. Find the run with `govcloud drill history`, read its report, fix the cause and repeat
            the drill. A pass resolves the alert.
          action_zh: "用 `govcloud status` 检查云的状态。用 `govcloud drill history` 找到该次演练并查看报告，排除原因后重新演练。演练通过后告警解除。"
          runbook_url: docs/reference/alerts.md#scheduleddrillfailed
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
          action: >-
            Check whether the drill is still running on the controller. If not, run `govcloud recover`, because fences do not expire. See
            docs/how-to/production-drills.md#when-the-controller-fails
          action_zh: "确认演练是否仍在控制机上运行。若已中断，请执行 `govcloud recover`，因为隔离不会自动解除。参见 docs/zh/production-drills.md"
          runbook_url: docs/reference/alerts.md#scheduleddrillunfinished
      - alert: RestoreRehearsalFailed
        expr: >-
          max by (database) (govcloud_restore_rehearsal_passed
          and topk by (database) (1, govcloud_restore_rehearsal_timestamp_seconds)) == 0
        labels: {severity: critical}
        annotations:
          summary: "The last rehearsed restore of {{ $labels.database }} did not pass. Run govcloud restore --rehearse"
          summary_zh: "{{ $labels.database }} 最近一次恢复演练未通过。请执行 govcloud restore --rehearse"
          action: >-
            Run `govcloud restore --rehearse`, and fix what it reports. Do not rely on these backups until it passes. See
            docs/runbooks/restore.md#testing-restores
          action_zh: "执行 `govcloud restore --rehearse` 并排除其报告的问题。通过之前，不要依赖这些备份。参见 docs/zh/restore.md#恢复测试"
          runbook_url: docs/reference/alerts.md#restorerehearsalfailed
      - alert: RestoreRehearsalOverdue
        expr: time() - max by (database) (govcloud_restore_rehearsal_timestamp_seconds) > 35 * 86400
        labels: {severity: warning}
        annotations:
          summary: "No restore of {{ $labels.database }} was rehearsed for 35 days. Check its timer"
          summary_zh: "{{ $labels.database }} 已 35 天没有恢复演练。请检查其定时器"
          action: "Run `govcloud restore --rehearse`, and check that its timer is enabled on the controller."
          action_zh: "执行 `govcloud restore --rehearse`，并确认控制机上已启用其定时器。"
          runbook_url: docs/reference/alerts.md#restorerehearsaloverdue
      - alert: NotReadyToRecover
        expr: >-
          max by (controller, check) (govcloud_readiness_passed
          and on (controller, instance) topk by (controller) (1, govcloud_readiness_timestamp_seconds)) == 0
        labels: {severity: warning}
        annotations:
          summary: "The readiness check {{ $labels.check }} failed or is unknown on {{ $labels.controller }}"
          summary_zh: "{{ $labels.controller }} 上的就绪检查 {{ $labels.check }} 未通过或结果未知"
          action: "Run `govcloud status --readiness` on that machine, and do what it says. The timer's next run resolves the alert."
          action_zh: "在该机器上执行 `govcloud status --readiness` 并按提示处理。定时器下次运行后告警解除。"
          runbook_url: docs/reference/alerts.md#notreadytorecover
      - alert: ReadinessCheckStopped
        expr: time() - max by (controller) (govcloud_readiness_timestamp_seconds) > 3 * 3600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.controller }} has reported no readiness check for 3 hours"
          summary_zh: "{{ $labels.controller }} 已 3 小时没有报告就绪检查的结果"
          action: >-
            Read `journalctl -u 'govcloud-readiness-*'` on that machine. If it was retired, delete its file
            `/var/lib/prometheus/node-exporter/readiness.*.prom` on each monitoring server.
          action_zh: "在该机器上查看 `journalctl -u 'govcloud-readiness-*'`。若其已停用，请在各监控服务器上删除其文件 `/var/lib/prometheus/node-exporter/readiness.*.prom`。"
          runbook_url: docs/reference/alerts.md#readinesscheckstopped
      # A new monitoring server waits for a day.
      - alert: ReadinessNeverChecked
        expr: absent(govcloud_readiness_timestamp_seconds) and on () up offset 1d
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No machine checks whether the cloud could be recovered"
          summary_zh: "没有任何机器在检查该云能否恢复"
          action: "Run `govcloud timers`, and enable the readiness timer on the controller and on the machine at the DR site."
          action_zh: "执行 `govcloud timers`，并在控制机和灾备中心的机器上启用就绪检查定时器。"
          runbook_url: docs/reference/alerts.md#readinessneverchecked
  - name: hosts
    rules:
      - alert: RepositoryDown
        expr: probe_success{job="repository"} == 0
        for: 30s
        labels: {rule: S41, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} serves no packages"
          summary_zh: "{{ $labels.instance }} 无法提供软件包"
          action: "Run `govcloud recover`. Hosts install from the other sites' repositories meanwhile."
          action_zh: "执行 `govcloud recover`。在此期间，主机会从其他中心的软件源安装。"
          runbook_url: docs/reference/alerts.md#repositorydown
      - alert: SiteUnreachable
        expr: count by (site, to) (govcloud_round_trip_seconds) unless on (site, to) govcloud_round_trip_seconds >= 0
        for: 15s
        labels: {rule: S61, severity: critical}
        annotations:
          summary: "{{ $labels.site }} cannot reach {{ $labels.to }}"
          summary_zh: "{{ $labels.site }} 无法连通 {{ $labels.to }}"
          action: >-
            Run `govcloud recover`, and ask the site's team to check its power and links. An unreachable site may still be running. See
            docs/runbooks/recover.md
          action_zh: "执行 `govcloud recover`，并请该中心的团队检查供电和线路。不可达的中心可能仍在运行。参见 docs/zh/recover.md"
          runbook_url: docs/reference/alerts.md#siteunreachable
      - alert: LinkSlow
        expr: min by (site, to) (govcloud_round_trip_seconds) > 1.5 * max by (site, to) (govcloud_declared_round_trip_seconds) + 0.001
        for: 1m
        labels: {rule: S62, severity: warning}
        annotations:
          summary: "The round trip from {{ $labels.site }} to {{ $labels.to }} is longer than declared"
          summary_zh: "{{ $labels.site }} 到 {{ $labels.to }} 的往返时延超过声明"
          action: "Ask the network team whether a link is congested or traffic was rerouted. If the change is permanent, update `latency_ms` and deploy."
          action_zh: "请网络团队确认线路是否拥塞或流量是否绕行。若属永久变化，请更新 `latency_ms` 后部署。"
          runbook_url: docs/reference/alerts.md#linkslow
      - alert: HostDown
        expr: up{job="node"} == 0
        for: 20s
        labels: {rule: S71, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          summary_zh: "{{ $labels.instance }} 没有应答"
          action: "Run `govcloud recover`. It starts a server that is shut off, and otherwise says what to do."
          action_zh: "执行 `govcloud recover`。它会启动已关机的服务器，其他情况则给出处理方法。"
          runbook_url: docs/reference/alerts.md#hostdown
      - alert: ClockOff
        expr: abs(node_time_seconds - timestamp(node_time_seconds)) > 5
        for: 30s
        labels: {rule: S72, severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is more than 5 s off"
          summary_zh: "{{ $labels.instance }} 的时钟偏差超过 5 秒"
          action: >-
            Run `chronyc tracking` on the host and on the monitoring servers, and repair the time source. Do not step the clock under a
            running database.
          action_zh: "在该主机和监控服务器上执行 `chronyc tracking`，并修复时间源。数据库运行期间不要让时钟跳变。"
          runbook_url: docs/reference/alerts.md#clockoff
      - alert: CertificateExpiring
        expr: >-
          min by (service, site, instance) (probe_ssl_last_chain_expiry_timestamp_seconds{job!~"application.*"}
          or govcloud_certificate_expiry_timestamp_seconds) - time() < 30 * 86400
        labels: {rule: S73, severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} or its CA expires within 30 days. Run govcloud secrets renew"
          summary_zh: "{{ $labels.instance }} 的证书或其 CA 将在 30 天内到期。请执行 govcloud secrets renew"
          action: >-
            Run `govcloud secrets renew --due`, and find out why the renewal timer did not renew the certificate. See
            docs/runbooks/maintenance.md#certificates-passwords-and-keys
          action_zh: "执行 `govcloud secrets renew --due`，并查明续期定时器未续期的原因。参见 docs/zh/maintenance.md#证书密码和密钥"
          runbook_url: docs/reference/alerts.md#certificateexpiring
      - alert: NoTimeSource
        expr: govcloud_time_source{declared="1"} == 0
        for: 15s
        labels: {rule: S74, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not synchronised with a time server"
          summary_zh: "没有时间服务器为 {{ $labels.instance }} 校时"
          action: "Run `chronyc sources` on the host. Make the site's `time_servers` reachable on UDP port 123, or correct them and deploy."
          action_zh: "在该主机上执行 `chronyc sources`。确保该中心 `time_servers` 的 UDP 123 端口可达，或更正后重新部署。"
          runbook_url: docs/reference/alerts.md#notimesource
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
          action: "Run `govcloud recover`. If the unit stops again, read its journal on the host."
          action_zh: "执行 `govcloud recover`。若该单元再次停止，请在该主机上查看其日志。"
          runbook_url: docs/reference/alerts.md#unitstopped
  - name: objects
    rules:
      - alert: ObjectServerApart
        expr: up{job="objects"} == 0 or govcloud_objects_unreachable_servers > 0
        for: 30s
        labels: {rule: S53, severity: warning}
        annotations:
          summary: "The object store on {{ $labels.instance }} is down or cannot reach another server"
          summary_zh: "{{ $labels.instance }} 上的对象存储已停止或无法连接其他服务器"
          action: >-
            Run `govcloud recover`. The server catches up by itself when it returns. See
            docs/concepts/files.md#failures
          action_zh: "执行 `govcloud recover`。服务器恢复后会自动追平。参见 docs/concepts/files.md#failures"
          runbook_url: docs/reference/alerts.md#objectserverapart
      - alert: ObjectsLackCopies
        expr: govcloud_objects_in_sync == 0
        for: 5m
        labels: {rule: S54, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has been copying objects to the other servers for five minutes"
          summary_zh: "{{ $labels.instance }} 向其他服务器复制对象已持续五分钟"
          action: >-
            This is expected after an outage. Check with `govcloud status` that every object server is reachable and has space, and remove
            none until the alert ends.
          action_zh: "故障恢复后出现此告警属正常。用 `govcloud status` 确认各对象服务器可达且有空间；告警解除前不要移除任何服务器。"
          runbook_url: docs/reference/alerts.md#objectslackcopies
      - alert: ObjectStoreFull
        expr: govcloud_objects_free_bytes < 2^24
        labels: {rule: S55, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} accepts no new objects. Raise volume_gb"
          summary_zh: "{{ $labels.instance }} 不再接收新对象。请调大 volume_gb"
          action: "Raise the object store's `volume_gb` and run `govcloud deploy`. The volume grows online. See docs/runbooks/restore.md#disk-space"
          action_zh: "调大对象存储的 `volume_gb` 后执行 `govcloud deploy`，数据卷会在线扩容。参见 docs/zh/restore.md#磁盘空间"
          runbook_url: docs/reference/alerts.md#objectstorefull
      - alert: FileHistoryNearlyFull
        expr: govcloud_objects_history_percent >= 80
        labels: {rule: S58, severity: warning}
        annotations:
          summary: "The history of a bucket or folder on {{ $labels.instance }} is nearly full. Find it with govcloud restore, and raise history_gb"
          summary_zh: "{{ $labels.instance }} 上某存储桶或文件夹的历史版本即将用满。请用 govcloud restore 查找，并调大 history_gb"
          action: >-
            Raise the need's `history_gb` and run `govcloud deploy`. A full history refuses overwrites and deletions. See
            docs/runbooks/restore.md#what-is-kept
          action_zh: "调大该依赖项的 `history_gb` 后执行 `govcloud deploy`。历史版本用满后，覆盖和删除会被拒绝。参见 docs/zh/restore.md#历史版本的保留"
          runbook_url: docs/reference/alerts.md#filehistorynearlyfull
      - alert: ObjectsWrittenAlone
        expr: govcloud_objects_alone == 1
        labels: {rule: S56, severity: warning}
        annotations:
          summary: "{{ $labels.instance }} acknowledges writes with only one replica"
          summary_zh: "{{ $labels.instance }} 仅凭一份副本即确认写入"
          action: >-
            This is expected after a takeover. When the other sites are back, run `govcloud recover`. If you created
            `/etc/govcloud/objects-alone`, remove it then and restart `govcloud-objects`.
          action_zh: "接管后出现此告警属正常。其他中心恢复后执行 `govcloud recover`。若曾创建 `/etc/govcloud/objects-alone`，届时请删除并重启 `govcloud-objects`。"
          runbook_url: docs/reference/alerts.md#objectswrittenalone
  - name: monitoring
    rules:
      - alert: Heartbeat
        expr: vector(1)
        labels: {severity: none}
        annotations:
          summary: "Always fires, to show that alerts reach Alertmanager"
          summary_zh: "始终触发，用于确认告警能到达 Alertmanager"
          action: "No action is needed. Only a receiver of the kind `heartbeat` gets this alert."
          action_zh: "无需处理。此告警只发给 `heartbeat` 类型的接收方。"
          runbook_url: docs/reference/alerts.md#heartbeat
      - alert: PrometheusDown
        expr: up{job="prometheus"} == 0
        for: 30s
        labels: {rule: S81, severity: warning}
        annotations:
          summary: "Prometheus on {{ $labels.instance }} does not answer"
          summary_zh: "{{ $labels.instance }} 上的 Prometheus 没有应答"
          action: "Run `govcloud recover`, and read `journalctl -u prometheus` on the host."
          action_zh: "执行 `govcloud recover`，并在该主机上查看 `journalctl -u prometheus`。"
          runbook_url: docs/reference/alerts.md#prometheusdown
      - alert: ProbesDown
        expr: max(up{job=~"certificate|app|application.*|dns|etcd-alarms|repository"}) == 0
        for: 30s
        labels: {rule: S81, severity: warning}
        annotations:
          summary: "The blackbox exporter of a monitoring server does not answer"
          summary_zh: "某台监控服务器的 blackbox 导出器没有应答"
          action: "Run `govcloud recover`, and read `journalctl -u prometheus-blackbox-exporter` on the monitoring servers."
          action_zh: "执行 `govcloud recover`，并在监控服务器上查看 `journalctl -u prometheus-blackbox-exporter`。"
          runbook_url: docs/reference/alerts.md#probesdown
      - alert: AlertmanagerDown
        expr: up{job="alertmanager"} == 0
        for: 30s
        labels: {rule: S82, severity: warning}
        annotations:
          summary: "Alertmanager on {{ $labels.instance }} does not answer"
          summary_zh: "{{ $labels.instance }} 上的 Alertmanager 没有应答"
          action: "Run `govcloud recover`, and read `journalctl -u prometheus-alertmanager` on the host."
          action_zh: "执行 `govcloud recover`，并在该主机上查看 `journalctl -u prometheus-alertmanager`。"
          runbook_url: docs/reference/alerts.md#alertmanagerdown
      - alert: WebhookFailing
        expr: >-
          max by (service, receiver) (govcloud_receiver_attempted_timestamp_seconds)
          > max by (service, receiver) (govcloud_receiver_accepted_timestamp_seconds)
          or on (service) sum by (service) (increase(alertmanager_notification_requests_failed_total[2m]))
          / sum by (service) (increase(alertmanager_notification_requests_total[2m])) > 0.99
        for: 30s
        labels: {rule: S83, severity: critical}
        annotations:
          summary: "Alerts of {{ $labels.service }} do not reach the receiver {{ $labels.receiver }}"
          summary_zh: "{{ $labels.service }} 的告警无法送达接收方 {{ $labels.receiver }}"
          action: >-
            Read `journalctl -u govcloud-alert-relay`, and repair the receiver or its route. Until then, watch `govcloud status` for
            alerts. See docs/how-to/monitoring.md#receivers
          action_zh: "查看 `journalctl -u govcloud-alert-relay`，修复接收端或其路由。在此之前，请通过 `govcloud status` 查看告警。参见 docs/how-to/monitoring.md#receivers"
          runbook_url: docs/reference/alerts.md#webhookfailing
      - alert: RemoteWriteFailing
        # Prometheus drops the samples that a destination refuses, and repeats those that it could not deliver.
        # The time of the newest delivered sample is absent until the first delivery.
        expr: >-
          count by (service, instance, remote_name) (
          increase(prometheus_remote_storage_samples_failed_total{job="prometheus"}[2m]) > 0
          or prometheus_remote_storage_shards{job="prometheus"}
          unless time() - prometheus_remote_storage_queue_highest_sent_timestamp_seconds < 120)
        for: 3m
        labels: {rule: S89, severity: warning}
        annotations:
          summary: "The metrics of {{ $labels.instance }} do not reach {{ $labels.remote_name }}"
          summary_zh: "{{ $labels.instance }} 的指标无法送达 {{ $labels.remote_name }}"
          action: >-
            Read `journalctl -u prometheus` on that server, and repair the destination, its route or its secret.
            See docs/how-to/monitoring.md#sending-metrics-to-your-prometheus
          action_zh: "在该服务器上查看 `journalctl -u prometheus`，修复接收端、其路由或密钥。参见 docs/how-to/monitoring.md#sending-metrics-to-your-prometheus"
          runbook_url: docs/reference/alerts.md#remotewritefailing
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
          action: >-
            Run `govcloud recover`. Check `govcloud-log-shipper` on the host, and `govcloud-log-receiver` and the free space on the
            monitoring servers.
          action_zh: "执行 `govcloud recover`。检查该主机上的 `govcloud-log-shipper`，以及监控服务器上的 `govcloud-log-receiver` 和剩余空间。"
          runbook_url: docs/reference/alerts.md#logsmissing
      - alert: LogsNearLimit
        expr: sum without (host) (govcloud_log_bytes) > 0.8 * govcloud_log_limit_bytes
        for: 5m
        labels: {rule: S10, severity: warning}
        annotations:
          summary: "The logs on {{ $labels.instance }} use over 80% of their space, and will be deleted early when it is full"
          summary_zh: "{{ $labels.instance }} 上的日志已占用其可用空间的 80% 以上，占满后将被提前删除"
          action: "Raise the monitoring service's `volume_gb` and deploy, or reduce the logging of the hosts with the highest `govcloud_log_bytes`."
          action_zh: "调大监控服务的 `volume_gb` 后部署，或减少 `govcloud_log_bytes` 最高的主机的日志量。"
          runbook_url: docs/reference/alerts.md#logsnearlimit
      - alert: LogsDeletedEarly
        expr: time() - govcloud_log_deleted_timestamp_seconds < 86400
        labels: {rule: S10, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} deleted logs of {{ $labels.host }} before the end of their retention period"
          summary_zh: "{{ $labels.instance }} 在留存期满前删除了 {{ $labels.host }} 的日志"
          action: >-
            Reduce that host's logging, or raise the monitoring service's `volume_gb` and deploy. The files
            `/var/lib/monitoring/logs/HOST/DATE.deleted` name the lost days.
          action_zh: "减少该主机的日志量，或调大监控服务的 `volume_gb` 后部署。文件 `/var/lib/monitoring/logs/HOST/DATE.deleted` 标明了丢失的日期。"
          runbook_url: docs/reference/alerts.md#logsdeletedearly
      - alert: AuditNotRecording
        expr: time() - govcloud_audit_read_timestamp_seconds > 120
        for: 5m
        labels: {rule: S84, severity: warning}
        annotations:
          summary: "The audit agent on {{ $labels.instance }} is not reading its database's activity"
          summary_zh: "{{ $labels.instance }} 上的审计代理未在读取数据库的活动"
          action: "Run `govcloud recover`, and read `journalctl -t govcloud-audit-agent` on the host. If `audit` was just turned on, finish the deployment."
          action_zh: "执行 `govcloud recover`，并在该主机上查看 `journalctl -t govcloud-audit-agent`。若刚启用 `audit`，请完成部署。"
          runbook_url: docs/reference/alerts.md#auditnotrecording
      - alert: AuditIncomplete
        expr: time() - govcloud_audit_incomplete_timestamp_seconds < 3600
        labels: {rule: S84, severity: warning}
        annotations:
          summary: "The audit trail of {{ $labels.instance }} is incomplete ({{ $labels.cause }}) {{ $labels.database }}"
          summary_zh: "{{ $labels.instance }} 的审计记录不完整（{{ $labels.cause }}）{{ $labels.database }}"
          action: >-
            For `shortened`, ask the database's department why it changes so much. For `gap`, the records with that event give the time
            and the cause. See docs/how-to/audit.md#space
          action_zh: "若为 `shortened`，请向该数据库所属部门了解大量变更的原因；若为 `gap`，该事件的记录注明了时间与原因。见 docs/how-to/audit.md#space"
          runbook_url: docs/reference/alerts.md#auditincomplete
      - alert: AuditNotStored
        expr: govcloud_audit_store_failed == 1
        for: 1m
        labels: {rule: S10, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot store audit records: {{ $labels.cause }}"
          summary_zh: "{{ $labels.instance }} 无法保存审计记录：{{ $labels.cause }}"
          action: "Free space on the volume, or raise the monitoring service's `volume_gb` and deploy. Up to 1 GB of records wait on the root disk."
          action_zh: "释放数据卷的空间，或调大监控服务的 `volume_gb` 后部署。最多 1 GB 的记录会暂存在系统盘上。"
          runbook_url: docs/reference/alerts.md#auditnotstored
      - alert: AuditNearLimit
        expr: sum without (host) (govcloud_audit_bytes) > 0.8 * govcloud_audit_limit_bytes
        for: 5m
        labels: {rule: S10, severity: warning}
        annotations:
          summary: "The audit records on {{ $labels.instance }} use over 80% of their space, and will be deleted early when it is full"
          summary_zh: "{{ $labels.instance }} 上的审计记录已占用其可用空间的 80% 以上，占满后将被提前删除"
          action: "Raise the monitoring service's `volume_gb` and deploy. The metric `govcloud_audit_bytes` shows which database writes the most."
          action_zh: "调大监控服务的 `volume_gb` 后部署。指标 `govcloud_audit_bytes` 显示哪个数据库写入最多。"
          runbook_url: docs/reference/alerts.md#auditnearlimit
      - alert: AuditDeletedEarly
        expr: time() - govcloud_audit_deleted_timestamp_seconds < 86400
        labels: {rule: S10, severity: critical}
        annotations:
          summary: "{{ $labels.instance }} deleted audit records of {{ $labels.host }} before the end of their retention period"
          summary_zh: "{{ $labels.instance }} 在留存期满前删除了 {{ $labels.host }} 的审计记录"
          action: >-
            Raise the monitoring service's `volume_gb` and deploy, and tell the supervising party. The files
            `/var/lib/monitoring/audit/*/DATE.deleted` name the lost days.
          action_zh: "调大监控服务的 `volume_gb` 后部署，并告知监管方。文件 `/var/lib/monitoring/audit/*/DATE.deleted` 标明了丢失的日期。"
          runbook_url: docs/reference/alerts.md#auditdeletedearly
  - name: data-flows
    rules:
      - alert: DataFlowStopped
        expr: max by (flow, code) (govcloud_flow_problem{code!~"busy|unreachable"})
        for: 1m
        labels: {rule: S95, severity: warning}
        annotations:
          summary: "The data flow {{ $labels.flow }} is not replicating ({{ $labels.code }})"
          summary_zh: "数据流 {{ $labels.flow }} 未在复制（{{ $labels.code }}）"
          action: >-
            Fix the cause that `govcloud status` names. If the flow stays stopped, run `govcloud flow resync`, which saves the
            rows that it replaces in `govcloud_flows.replaced_rows`. See docs/how-to/move-data.md#restarting-or-removing-a-flow
          action_zh: >-
            排除 `govcloud status` 指出的原因。若数据流仍未恢复，请执行 `govcloud flow resync`，它会把被替换的行保存到 `govcloud_flows.replaced_rows`。参见
            docs/how-to/move-data.md#restarting-or-removing-a-flow
          runbook_url: docs/reference/alerts.md#dataflowstopped
      - alert: DataFlowRowsDiffer
        expr: max by (flow) (govcloud_flow_differing_rows) > 0
        labels: {rule: S95, severity: critical}
        annotations:
          summary: "{{ $value }} rows differ between the ends of the data flow {{ $labels.flow }}"
          summary_zh: "数据流 {{ $labels.flow }} 两端有 {{ $value }} 行不一致"
          action: >-
            Fix the cause that `govcloud status` names. If the flow stays stopped, run `govcloud flow resync`, which saves the
            rows that it replaces in `govcloud_flows.replaced_rows`. See docs/how-to/move-data.md#restarting-or-removing-a-flow
          action_zh: >-
            排除 `govcloud status` 指出的原因。若数据流仍未恢复，请执行 `govcloud flow resync`，它会把被替换的行保存到 `govcloud_flows.replaced_rows`。参见
            docs/how-to/move-data.md#restarting-or-removing-a-flow
          runbook_url: docs/reference/alerts.md#dataflowrowsdiffer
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
          action: >-
            Run `govcloud status`. Check that both databases are reachable, and look for a long transaction at the source. Lag is expected
            after the source fails over.
          action_zh: "执行 `govcloud status`。确认两端数据库可达，并排查源端的长事务。源端切换后出现延迟属正常。"
          runbook_url: docs/reference/alerts.md#dataflowbehind
