# The sections in which the MySQL starter differs from new.yaml. A section without a comment keeps the one there.

# The topology of @NAME@: the whole cloud in one file, with MySQL and Redis. Edit it, then run:
#
#     govcloud app add @FILE@ health wiki --template small-app --tier important --from mediawiki --allow-drills all
#     govcloud validate @FILE@      reports all errors at once, each with its line and a fix
#     govcloud bundle @FILE@        downloads the packages; repeat it after adding an application
#     govcloud lab up @FILE@        runs these data centres on this machine
#     govcloud deploy @FILE@        deploys this topology; `govcloud plan` previews the changes
#
# 整个政务云写在一个文件里：先改，再用上面的命令添加应用、校验、下载软件包、起实验环境、部署。
#
# docs/reference/topology-language.md describes every key, and docs/how-to/applications.md how to add applications.
cloud: @NAME@

tiers:
  critical: {rto: 60s, rpo: 0s, gbt20988: 5}
  important: {rto: 10m, rpo: 5m, gbt20988: 5}
  standard: {rto: 4h, rpo: 15m, gbt20988: 4}

templates:
  small-app:
    title: {zh: 小型业务系统, en: Small application}
    flavor: {vcpus: 2, ram_gb: 2, disk_gb: 20}
    count: 1
    dr_count: 1
    zone: extranet
    openings: [{port: 443, source: extranet}]

# Services are replicated across the sites. `placement` is servers per site. With `rpo: 0s`, MySQL acknowledges a write
# only when two of its three members have it on disk. See docs/concepts/mysql.md.
# 服务有多副本；rpo: 0s 时，MySQL 的写入在三个节点中的两个落盘后才算确认。
services:
  records:
    kind: mysql
    tier: critical
    department: data-bureau
    zone: extranet
    placement: {east: 1, west: 1, remote: 1}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 20}
    volume_gb: 50
    # Table names ignore case, which cannot change after the first deployment. Outside a lab, `deploy` also needs
    # `archive: {file: ..., sha256: ...}` with the vendor's current 8.4, as the default build gets no security fixes.
    # 表名不区分大小写，首次部署后不可更改。默认构建没有安全更新，实验环境之外须用 archive 指定厂商最新的 8.4。
    mysql: {lower_case_table_names: 1, time_zone: "+08:00"}
    drills: {allow: [test-failover, service, host, partition, site], stop_if_down: 2m}
  # Each application gets its own Redis server on these hosts. Caches have no backup.
  # 每个应用在这些主机上有独立的 Redis；缓存没有备份。
  caches:
    kind: redis
    tier: important
    department: data-bureau
    zone: extranet
    placement: {east: 1, west: 1, remote: 1}
    flavor: {vcpus: 1, ram_gb: 4, disk_gb: 20}
    drills: {allow: [test-failover, service, host, partition, site]}
  # Only drills on production need etcd, for their stop switch. 仅生产环境的演练需要 etcd，用于保存停止开关。
  quorum:
    kind: etcd
    department: data-bureau
    zone: extranet
    placement: {east: 1, west: 1, remote: 1}
    flavor: {vcpus: 1, ram_gb: 2, disk_gb: 20}
  entrance:
    kind: dns
    department: data-bureau
    zone: extranet
    placement: {east: 1, west: 1, remote: 1}
    ttl: 5s
    flavor: {vcpus: 1, ram_gb: 1, disk_gb: 10}
  # Each of these servers collects the metrics and logs of every host. Add `receivers` to receive the alerts.
  # 每台监控服务器都收集所有主机的指标与日志；添加 receivers 以接收告警。
  monitor:
    kind: monitoring
    department: data-bureau
    zone: extranet
    placement: {west: 1, remote: 1}
    flavor: {vcpus: 1, ram_gb: 2, disk_gb: 20}
    volume_gb: 100
  # Servers install packages from the cloud's own repository. `files` stores uploads and the database backups.
  # 服务器只从云内软件源安装；files 保存上传的文件和数据库备份。
  packages:
    kind: repository
    department: data-bureau
    zone: extranet
    placement: {west: 1, remote: 1}
    flavor: {vcpus: 1, ram_gb: 1, disk_gb: 20}
  files:
    kind: object-store
    department: data-bureau
    zone: extranet
    placement: {east: 1, west: 1, remote: 1}
    flavor: {vcpus: 1, ram_gb: 2, disk_gb: 20}
    volume_gb: 300
    drills: {allow: [test-failover, service, host, partition, site]}

departments:
  data-bureau:
    title: {zh: 数据管理局, en: Data bureau}
    quota: {vcpus: 64, ram_gb: 256, disk_gb: 4096, servers: 40}
  health:
    title: {zh: 卫生健康委, en: Health commission}
    quota: {vcpus: 32, ram_gb: 128, disk_gb: 2048}
