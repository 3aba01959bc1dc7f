# The topology of @NAME@: the whole cloud in one file. Change it, then look at what it means:
#
#     govcloud validate @FILE@      finds mistakes, all at once, each with its line and what to do
#     govcloud lab up @FILE@        raises these data centres on this machine
#     govcloud deploy @FILE@        builds what this file says; `govcloud plan` only shows it
#
# 整个政务云写在一个文件里：先改，再用上面三条命令校验、起实验环境、部署。
#
# Names are a-z, 0-9 and -, and start with a letter. Only titles (title) are free text. Sizes are in GiB, durations
# carry a unit (30s, 15m, 4h, 7d). The reference of every key is docs/topology-language.md; `govcloud schema` prints
# a JSON Schema that lets an editor complete this file.
cloud: @NAME@
title: {zh: 示范政务云, en: A government cloud to start from}
# Schedules of drills and nightly backups are in this zone.
time_zone: Asia/Shanghai

# Sites are data centres: two active ones in the same city, and one for disaster recovery (dr) in another.
# `openstack` is the entry of clouds.yaml with the site's credentials. Sites that share a power feed fail together.
# 两个同城 active 中心，一个异地 dr 中心；共用供电的中心会同时失效。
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

# That is enough for the lab. A site whose OpenStack is there already also says what it has; `govcloud preflight` compares
# and proposes these lines. 已有的 OpenStack 还须写明其自身条件，可由 govcloud preflight 核对并给出建议：
#     external: {edge: {network: public}}      its external network, by name or id   已有的外部网络
#     images: {debian-12: Debian 12}           an image in Glance, not uploaded      已有的镜像
#     roles: {manager: member}                 Keystone before 2023.2 has no manager 旧版 Keystone 没有 manager 角色
#     access: {floating: true}                 nobody routes to its subnets          子网无路由可达时使用浮动地址

# Operators, and this tool, reach servers from this network; all others are refused. 仅允许从该网段登录服务器。
management: 10.250.0.0/16

# Links are lines between two sites; latency is one way. Two lines of one carrier, or in one duct, may be cut together.
# 线路：同一运营商或同一管道的两条线路可能同时中断。
links:
  - {between: [east, west], kind: government-direct, latency_ms: 1, bandwidth_mbps: 10000, carrier: carrier-a, duct: d1}
  - {between: [east, west], kind: government-direct, latency_ms: 2, bandwidth_mbps: 10000, carrier: carrier-b, duct: d2}
  - {between: [east, remote], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: carrier-a, duct: d3}
  - {between: [west, remote], kind: leased, latency_ms: 6, bandwidth_mbps: 1000, carrier: carrier-b, duct: d4}

# Zones are network planes inside every site. Subnets are planned from them, never typed: each zone is cut into 8 site
# blocks, each block into one subnet per department. The edge zone holds the floating addresses.
# 网络区：子网由此自动规划，无需手写；edge 区提供浮动地址。
zones:
  extranet: {cidr: 10.64.0.0/12, title: {zh: 政务外网, en: Government extranet}}
  private: {cidr: 10.128.0.0/12, title: {zh: 业务专网, en: Private network}}
  edge: {cidr: 172.20.0.0/16, kind: edge, title: {zh: 互联网出口区, en: Internet edge}}

# Tiers are promises: how long an outage may last (rto), how much may be lost (rpo), the level of GB/T 20988 claimed.
# 等级是承诺：允许中断多久、丢失多少，以及声明的 GB/T 20988 等级。
tiers:
  critical: {rto: 60s, rpo: 0s, gbt20988: 6}
  standard: {rto: 4h, rpo: 15m, gbt20988: 4}

# Images are uploaded to every site from files beside this one.
# 镜像文件放在本文件旁，上传至每个中心。
images:
  debian-12: {file: images/debian-12.yaml, min_disk_gb: 10, min_ram_mb: 512}

# Templates are the shapes of applications. `count` is servers per active site, `dr_count` per DR site. A server accepts
# only what `openings` lists; the source is a zone, `department` (its own servers) or `any`.
# 模板：count 为每个 active 中心的台数，dr_count 为每个灾备中心的台数；端口默认关闭。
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

# Services are replicated over the sites. `placement` is servers per site; `sync: city` means that a write counts only
# when every active site has it, so losing one site loses nothing.
# 服务有多副本；sync: city 表示写入须到达同城各中心才算确认，因此失去一个中心不丢数据。
services:
  records:
    kind: postgresql
    tier: critical
    department: data-bureau
    zone: extranet
    placement: {east: 1, west: 1, remote: 1}
    sync: city
    flavor: {vcpus: 2, ram_gb: 4, disk_gb: 40}
    openings: [{port: 5432, source: extranet}]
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
  # Servers install from the cloud's own repository; files takes the databases' backups, in another city than theirs.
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
    volume_gb: 100
  # What the entrance leads to. `uses` names what a service stands on; left out, it is the only one of each kind needed.
  # uses 写明依赖哪些服务；省略时取所需类型中唯一的服务。
  certificates:
    kind: app
    tier: critical
    department: data-bureau
    zone: extranet
    placement: {east: 1, west: 1, remote: 1}
    flavor: {vcpus: 1, ram_gb: 2, disk_gb: 20}
    openings: [{port: 443, source: any}, {port: 8080, source: extranet}]
    uses: [records, files]

# Departments are tenants: each gets its own OpenStack project, quota, networks and servers at every site.
# Many departments? Make this a folder, and put each into a file of its own below departments/.
# 部门即租户；部门很多时可改用文件夹，在 departments/ 下每个部门一个文件。
departments:
  data-bureau:
    title: {zh: 数据管理局, en: Data bureau}
    quota: {vcpus: 64, ram_gb: 256, disk_gb: 4096, servers: 40}
    applications:
      portal: {template: web-public, tier: critical, title: {zh: 政务服务门户, en: Citizens' portal}}
      sharing: {template: small-app, tier: standard, title: {zh: 数据共享平台, en: Data sharing platform}}
  health:
    title: {zh: 卫生健康委, en: Health commission}
    quota: {vcpus: 32, ram_gb: 128, disk_gb: 2048}
    applications:
      booking: {template: small-app, tier: standard, count: 3, title: {zh: 预约挂号, en: Booking}}

# Rules hold for every plan. Duties (管、运、用) say who may look, who may run, who may consume.
rules: {min_active_sites: 1, max_primaries: 1}
duties:
  supervise: {supervising-office: {title: {zh: 主管部门, en: Supervising office}}}
  operate: {provider: {title: {zh: 云服务商, en: Cloud provider}}}
  use: {departments: {title: {zh: 各部门, en: Departments}}}

# Drills rehearse failures; `govcloud drill list` shows the scenarios. The schedule is a systemd calendar expression.
# 演练：可用场景见 `govcloud drill list`;schedule 为 systemd 日历表达式。
drills:
  weekly-site-loss: {scenario: site-network-loss, site: east, schedule: "Sat 02:00", window: 2h}
