# The topology of @NAME@: the whole cloud in one file. Edit it, then run:
#
#     govcloud validate @FILE@      reports all errors at once, each with its line and a fix
#     govcloud bundle @FILE@        downloads the packages that the hosts install
#     govcloud lab up @FILE@        runs these data centres on this machine
#     govcloud deploy @FILE@        deploys this topology; `govcloud plan` previews the changes
#
# 整个政务云写在一个文件里：先改，再用上面的命令校验、下载软件包、起实验环境、部署。
#
# Names are a-z, 0-9 and -, and start with a letter. Only titles (title) are free text. Sizes are in GiB, durations
# have a unit (30s, 15m, 4h, 7d). docs/reference/topology-language.md describes every key; `govcloud schema` prints a JSON Schema
# for editor completion.
cloud: @NAME@
title: {zh: 示范政务云, en: A government cloud to start from}
# The time zone of drill schedules, nightly backups, reports and new databases.
time_zone: Asia/Shanghai

# Sites are data centres: two active ones in the same city, and one for disaster recovery (dr) in another.
# `openstack` is the entry of clouds.yaml with the site's credentials. Sites that share a power feed fail together.
# 两个同城生产中心（active），一个异地灾备中心（dr）；共用供电的中心会同时失效。
sites:
  east:
    role: active
    city: home-city
    openstack: east
    title: {zh: 东区数据中心, en: East data centre}
    power: [grid-east]
    capacity: {vcpus: 400, ram_gb: 1600, disk_tb: 40}
  west:
    role: active
    city: home-city
    openstack: west
    title: {zh: 西区数据中心, en: West data centre}
    power: [grid-west]
    capacity: {vcpus: 400, ram_gb: 1600, disk_tb: 40}
  remote:
    role: dr
    city: far-city
    openstack: remote
    title: {zh: 异地灾备中心, en: Remote DR centre}
    power: [grid-far]
    capacity: {vcpus: 200, ram_gb: 800, disk_tb: 20}

# That is enough for the lab. For an existing OpenStack, also state what it has; `govcloud preflight` checks this
# and suggests these lines. 已有的 OpenStack 还须写明其自身条件，可由 govcloud preflight 核对并给出建议：
#     external: {edge: {network: public}}      its external network, by name or id   已有的外部网络
#     images: {debian-13: Debian 13}           an image that is already in Glance    已有的镜像
#     roles: {manager: member}                 Keystone before 2023.2 has no manager 旧版 Keystone 没有 manager 角色
#     access: {jump: [bastion]}                if its subnets are not routed         子网无路由可达时使用跳板机

# Servers accept SSH from operators and govcloud only from this network. 仅允许从该网段登录服务器。
management: 10.250.0.0/16
# Hosts have no internet access; validation accepts names in these domains. 主机不能访问互联网；校验只接受这些域下的名称。
internal_domains: [gov.cn, cegn.cn]

# WAN links between sites; latency is one-way. Links that share a carrier or a duct may fail together.
# 线路：同一运营商或同一管道的两条线路可能同时中断。
links:
  - {between: [east, west], kind: government-direct, latency_ms: 1, bandwidth_mbps: 10000, carrier: carrier-a, duct: d1}
  - {between: [east, west], kind: government-direct, latency_ms: 2, bandwidth_mbps: 10000, carrier: carrier-b, duct: d2}
  - {between: [east, remote], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: carrier-a, duct: d3}
  - {between: [west, remote], kind: leased, latency_ms: 6, bandwidth_mbps: 1000, carrier: carrier-b, duct: d4}

# Network zones exist at every site. Subnets are allocated automatically: each zone is divided into 8 site blocks, and
# each block into one subnet per department. The edge zone holds the floating IP addresses.
# Validation keeps public servers out of a zone with `exposure: isolated`, and data out of one with `exposure: internet`.
# 网络区：子网由此自动规划，无需手写；edge 区提供浮动地址。isolated 区不得有公网服务器，internet 区不得存放数据。
zones:
  extranet: {cidr: 10.64.0.0/12, title: {zh: 政务外网, en: Government extranet}}
  private: {cidr: 10.128.0.0/12, exposure: isolated, title: {zh: 业务专网, en: Private network}}
  edge: {cidr: 172.20.0.0/16, kind: edge, title: {zh: 互联网出口区, en: Internet edge}}

# Tiers set recovery objectives: the longest outage (rto), the most data lost (rpo) and the claimed GB/T 20988 level.
# 等级规定恢复目标：最长中断时间（RTO）、最多丢失的数据（RPO），以及声明的 GB/T 20988 等级。
# `govcloud assess` shows what each level needs: 3 standby servers at the DR site, 4 daily full backups, and 6 no loss
# even if both active sites fail at once. 各级别的条件见 govcloud assess：3 级须有灾备服务器，4 级须每天全量备份，6 级须零丢失。
tiers:
  critical: {rto: 60s, rpo: 0s, gbt20988: 5, full_backup: daily}
  standard: {rto: 4h, rpo: 15m, gbt20988: 2}

# Images are uploaded to every site. Their paths are relative to this file. `release` determines the versions of the services.
# 镜像文件放在本文件旁，上传至每个中心；release 决定各服务的版本。
images:
  debian-13: {file: images/debian-13.yaml, release: trixie, min_disk_gb: 10, min_ram_mb: 512}
default_image: debian-13

# Templates define the servers of applications. `count` is servers per active site, `dr_count` per DR site. `openings`
# are the ingress rules, and all other ports are closed; the source is a zone, `department` (its own servers) or `any`.
# 模板：count 为每个生产中心的台数，dr_count 为每个灾备中心的台数；端口默认关闭。
templates:
  small-app:
    title: {zh: 小型业务系统, en: Small application}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 40}
    count: 2
    zone: extranet
    openings: [{port: 443, source: extranet}]
  web-public:
    title: {zh: 互联网服务, en: Public web service}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 40}
    count: 1
    dr_count: 1
    zone: extranet
    floating: true
    openings: [{port: 443, source: any}]

# Services are replicated across the sites. `placement` is servers per site. With `rpo: 0s`, a database acknowledges a
# write only when two sites have it on disk: both active sites, or one and the DR site while the other is away.
# 服务有多副本；rpo: 0s 时，写入在两个中心落盘后才算确认：两个生产中心，或在其一不可用时为另一个与灾备中心。
services:
  records:
    kind: postgresql
    tier: critical
    department: data-bureau
    zone: extranet
    placement: {east: 1, west: 1, remote: 1}
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 40}
    openings: [{port: 5432, source: extranet}]
    drills: {allow: [test-failover, service, host, partition, site], stop_if_down: 2m}
  quorum:
    kind: etcd
    department: data-bureau
    zone: extranet
    placement: {east: 1, west: 1, remote: 1}
    flavor: {vcpus: 1, ram_gb: 2, disk_gb: 20}
    openings: [{port: 2379, source: extranet}, {port: 2380, source: extranet}]
  entrance:
    kind: dns
    department: data-bureau
    zone: extranet
    placement: {east: 1, west: 1, remote: 1}
    ttl: 5s
    flavor: {vcpus: 1, ram_gb: 1, disk_gb: 10}
    openings: [{port: 53, source: any}, {port: 53, protocol: udp, source: any}]
  # Each of these servers collects the metrics and logs of every host. Add `receivers` to receive the alerts.
  # 每台监控服务器都收集所有主机的指标与日志；添加 receivers 以接收告警。
  monitor:
    kind: monitoring
    department: data-bureau
    zone: extranet
    placement: {west: 1, remote: 1}
    flavor: {vcpus: 1, ram_gb: 2, disk_gb: 20}
    volume_gb: 100
  # Servers install packages from the cloud's own repository. `files` stores the database backups in another city.
  # 服务器只从云内软件源安装；files 在异地保存数据库备份。
  packages:
    kind: repository
    department: data-bureau
    zone: extranet
    placement: {east: 1, west: 1, remote: 1}
    flavor: {vcpus: 1, ram_gb: 1, disk_gb: 20}
  files:
    kind: object-store
    department: data-bureau
    zone: extranet
    placement: {east: 1, west: 1, remote: 1}
    flavor: {vcpus: 1, ram_gb: 2, disk_gb: 20}
    volume_gb: 200
    drills: {allow: [test-failover, service, host, partition, site]}

# Departments are tenants: each gets its own OpenStack project, quota, networks and servers at every site.
# With many departments, turn this file into a folder and put each department in its own file under departments/.
# 部门即租户；部门很多时可改用文件夹，在 departments/ 下每个部门一个文件。
departments:
  data-bureau:
    title: {zh: 数据管理局, en: Data bureau}
    quota: {vcpus: 64, ram_gb: 256, disk_gb: 4096, servers: 40}
    applications:
      # A protected application: PowerDNS runs at every site, its data is replicated and backed up, and a probe writes
      # a record and reads it back. `govcloud app add` adds more; see docs/how-to/applications.md.
      # 已保护的应用：PowerDNS 在各中心运行，数据有副本和备份，探测会写入记录并读回。可用 govcloud app add 添加更多应用。
      domains:
        template: small-app
        tier: critical
        count: 1
        dr_count: 1
        drills: {allow: [test-failover, service, host, partition, site], stop_if_down: 2m}
        title: {zh: 域名区域登记, en: Zone registry}
        port: 8081
        run: everywhere
        needs:
          db: {database: records, size_gb: 5}
          api_key: {secret: generated}
        program:
          packages: [pdns-server, pdns-backend-pgsql, postgresql-client]
          files: @PROGRAM@
          user: pdns
          units: [pdns.service, pdns-filter.service]
          hooks:
            migrate: {command: [/opt/powerdns/migrate]}
        probe:
          # Every path of the API needs the key, which a readiness check does not send.
          ready: /style.css
          headers: {X-API-Key: "{api_key}"}
          write:
            - post: /api/v1/servers/localhost/zones
              json_body:
                name: "{mark}.probe.invalid."
                kind: Native
                rrsets:
                  - name: "{mark}.probe.invalid."
                    type: TXT
                    ttl: 60
                    records: [{content: '"mark={mark}"', disabled: false}]
              keep: {zone: id}
          read:
            # The prefix makes the record match, and not only the zone's name.
            - {get: "/api/v1/servers/localhost/zones/{zone}", contains: "mark={mark}"}
          cleanup:
            - {delete: "/api/v1/servers/localhost/zones/{mark}.probe.invalid."}
      # The other applications are only servers, so nothing replicates their data. 其余应用只有服务器，数据没有副本。
      portal: {template: web-public, tier: critical, title: {zh: 政务服务门户, en: Citizens' portal}}
      sharing: {template: small-app, tier: standard, title: {zh: 数据共享平台, en: Data sharing platform}}
  health:
    title: {zh: 卫生健康委, en: Health commission}
    quota: {vcpus: 32, ram_gb: 128, disk_gb: 2048}
    applications:
      booking: {template: small-app, tier: standard, count: 3, title: {zh: 预约挂号, en: Booking}}

# Every plan is checked against the rules. Duties (管、运、用) name who supervises, operates and uses the cloud.
rules: {min_active_sites: 1, max_primaries: 1}
duties:
  supervise: {supervising-office: {title: {zh: 主管部门, en: Supervising office}}}
  operate: {provider: {title: {zh: 云服务商, en: Cloud provider}}}
  use: {departments: {title: {zh: 各部门, en: Departments}}}

# Drills rehearse failures; `govcloud drill list` shows the scenarios. The schedule is a systemd calendar expression.
# Without `site`, a drill takes the site that has the primary on that day.
# 演练：可用场景见 `govcloud drill list`；schedule 为 systemd 日历表达式。不写 site 时，演练针对当天主库所在的中心。
drills:
  weekly-site-loss: {scenario: site-network-loss, schedule: "Sat 02:00", window: 2h, level: full}
  # To also test the DR site without touching production:
  # 还可在不影响生产的前提下检验灾备中心：
  # monthly-test-failover: {scenario: test-failover, schedule: "Wed *-*-8..14 20:00"}

# Drills inject faults outside a lab only with this section, inside a window, outside the blackouts, and if each service
# and application that they affect lists the kind of drill under `drills.allow`. See docs/how-to/production-drills.md.
# Replace the blackouts each year with the days off that the State Council announces.
# 仅当有本节、处于时间窗口内且不在禁演期，并且受影响的服务与应用均在 drills.allow 中许可时，才会向生产环境注入故障。
# 请每年按国务院公布的放假安排更新禁演期。
rehearsals:
  windows: [{schedule: "Sat 01:00", window: 4h}]
  blackouts:
    - {start: "2027-01-01", until: "2027-01-03", reason: {zh: 元旦, en: New Year}}
    - {start: "2027-02-05", until: "2027-02-14", reason: {zh: 春节, en: Spring Festival}}
    - {start: "2027-04-03", until: "2027-04-05", reason: {zh: 清明节, en: Qingming Festival}}
    - {start: "2027-05-01", until: "2027-05-05", reason: {zh: 劳动节, en: Labour Day}}
    - {start: "2027-06-09", until: "2027-06-09", reason: {zh: 端午节, en: Dragon Boat Festival}}
    - {start: "2027-09-15", until: "2027-09-15", reason: {zh: 中秋节, en: Mid-Autumn Festival}}
    - {start: "2027-10-01", until: "2027-10-07", reason: {zh: 国庆节, en: National Day}}
