"""What each object and key of the topology language means, in both languages."""

from __future__ import annotations

from govcloud.text import Text

OBJECTS: dict[str, Text] = {
    "Cloud": Text("The whole cloud: the top of the topology.", "整个政务云：拓扑文件的顶层。"),
    "Site": Text("One data centre.", "一个数据中心。"),
    "Capacity": Text("What one site offers.", "一个中心可提供的资源。"),
    "Location": Text("Where a site stands.", "中心所在的位置。"),
    "External": Text(
        "What a site gives an edge zone: a network that exists, or what to make one on.",
        "中心为 edge 区提供的条件：已有的外部网络，或新建网络所依托的物理网络。",
    ),
    "Access": Text(
        "How operators get into a site's servers; by default by a direct route.",
        "运维人员如何进入该中心的服务器；默认直接路由可达。",
    ),
    "PowerOff": Text(
        "The site's own way to power a database server off, for when neither its host nor its Nova answers.",
        "主机与 Nova 均无应答时，该中心自有的数据库服务器断电方式。",
    ),
    "Limits": Text("How long a site may take.", "该中心允许的时长。"),
    "Link": Text("One line between two sites.", "两个中心之间的一条线路。"),
    "Zone": Text("A network plane inside every site.", "每个中心内的一个网络区。"),
    "Tier": Text("A promise: how long an outage and how much loss are allowed.", "承诺：允许中断多久、丢失多少。"),
    "FlavorSize": Text("The size of one server.", "一台服务器的规格。"),
    "Opening": Text("A port that a server accepts.", "服务器开放的一个端口。"),
    "Template": Text("The shape applications are made from.", "应用所依据的模板。"),
    "Application": Text("What a department runs.", "部门运行的一个应用。"),
    "Service": Text("A replicated thing that others build on.", "供其他系统依赖的、有副本的服务。"),
    "Quota": Text("What a department may use at each site.", "一个部门在每个中心可用的配额。"),
    "Department": Text(
        "A tenant: one OpenStack project at each site it lives in.", "租户：在所在的每个中心各有一个 OpenStack 项目。"
    ),
    "Image": Text("A boot image, uploaded to every site.", "启动镜像，上传至每个中心。"),
    "Party": Text("An organisation that holds a duty.", "承担职责的单位。"),
    "Supervisor": Text("An organisation that supervises.", "承担监督职责的单位。"),
    "Duties": Text("Who supervises, who operates, who uses.", "管、运、用三方职责。"),
    "Rules": Text("Safety rules that every plan is checked against.", "每个计划都须遵守的安全规则。"),
    "Drill": Text("A rehearsal of a failure.", "一次故障演练。"),
    "Accepted": Text("A warning that is accepted until a day.", "在某日之前予以接受的警告。"),
    "AcceptedDrift": Text("Something made by hand that may stay until a day.", "在某日之前允许保留的手工添加项。"),
    "Titles": Text("Free text for people, in one or both languages.", "给人看的自由文本，可中英双语。"),
}

_TITLE = Text("What people call it.", "给人看的名称。")
_COUNTED = Text("Servers at each active site.", "每个 active 中心的服务器台数。")
_COUNTED_DR = Text("Servers at each DR site.", "每个灾备中心的服务器台数。")
_IMAGE = Text("The boot image, one of `images`.", "启动镜像，取自 `images`。")
_VOLUME = Text("Size of a data volume per server, in GiB; 0 means none.", "每台服务器的数据卷大小（GiB）；0 表示没有。")
_OPENINGS = Text("The ports its servers accept; all others are closed.", "服务器开放的端口；其余一律关闭。")
_VCPUS = Text("Virtual CPUs.", "虚拟 CPU 数。")
_MEMORY = Text("Memory in GiB.", "内存（GiB）。")
_FLAVOR = Text("The size of each server.", "每台服务器的规格。")

KEYS: dict[str, dict[str, Text]] = {
    "Cloud": {
        "cloud": Text("The name of the cloud; stacks and files are named after it.", "云的名称；栈与文件以此命名。"),
        "title": _TITLE,
        "time_zone": Text(
            "The zone of its drills' schedules and nightly backups; left out, the controller's and UTC.",
            "演练时间与夜间备份所用的时区；省略时分别为控制机的时区和 UTC。",
        ),
        "sites": Text("The data centres.", "数据中心。"),
        "links": Text("The lines between the sites.", "中心之间的线路。"),
        "management": Text(
            "The network that operators, drills and measurements reach servers from.",
            "运维、演练与测量访问服务器所用的网络。",
        ),
        "zones": Text("The network planes; each is cut into 8 site blocks.", "网络区；每个划分为 8 个中心地址块。"),
        "tiers": Text("The promises that applications and services are held to.", "应用与服务须兑现的承诺等级。"),
        "images": Text("The boot images.", "启动镜像。"),
        "templates": Text("The shapes that applications are made from.", "应用模板。"),
        "services": Text("The replicated services.", "有副本的公共服务。"),
        "departments": Text("The tenants.", "各部门（租户）。"),
        "rules": Text("The safety rules.", "安全规则。"),
        "duties": Text("Who supervises, operates, uses.", "管、运、用职责。"),
        "drills": Text("The rehearsals.", "演练。"),
        "accepted_drift": Text("What was made by hand and may stay.", "允许保留的手工添加项。"),
        "accepted": Text(
            "Warnings of `govcloud validate` that somebody answers for.",
            "已有人负责并予以接受的 `govcloud validate` 警告。",
        ),
    },
    "Site": {
        "role": Text(
            "`active` serves users all the time; `dr` waits, holding copies.",
            "`active` 持续提供服务；`dr` 保存副本待命。",
        ),
        "city": Text("The city it stands in; `sync: city` refers to it.", "所在城市；`sync: city` 以此为准。"),
        "openstack": Text("Its entry in clouds.yaml.", "其在 clouds.yaml 中的条目。"),
        "title": _TITLE,
        "location": Text("Where it stands; `backup_km` needs it.", "所在位置；`backup_km` 以此计算。"),
        "power": Text("Its power feeds; sites that share a name fail together.", "供电来源；同名者会同时断电。"),
        "capacity": Text("What it offers.", "可提供的资源。"),
        "external": Text(
            "What it gives each edge zone; left out, a VLAN of the physical network `public`.",
            "为每个 edge 区提供的条件；省略时使用物理网络 `public` 上的 VLAN。",
        ),
        "images": Text(
            "Images that its Glance has already, by name or id; they are not uploaded.",
            "其 Glance 中已有的镜像（名称或 ID），不再上传。",
        ),
        "roles": Text(
            "What its Keystone calls the roles of the duties, where they have other names.",
            "其 Keystone 中各职责角色的名称（名称不同时填写）。",
        ),
        "availability_zone": Text(
            "The availability zone of its servers; Nova's default when left out.",
            "服务器所在的可用区；省略时用 Nova 的默认值。",
        ),
        "access": Text("How operators get into its servers.", "运维人员如何进入其服务器。"),
        "power_off": Text(
            "Its own commands that power a database server off and tell whether it is.",
            "其自有的命令：为数据库服务器断电，并说明是否已断电。",
        ),
        "time_servers": Text(
            "Where its hosts get the time from, by name or address.", "其主机的时间来源（名称或地址）。"
        ),
        "limits": Text("How long it may take.", "允许的时长。"),
    },
    "Location": {
        "latitude": Text("Degrees north; one decimal is exact to 11 km.", "北纬度数；一位小数约精确到 11 公里。"),
        "longitude": Text("Degrees east.", "东经度数。"),
    },
    "External": {
        "network": Text("An external network that exists there, by name or id.", "已有的外部网络（名称或 ID）。"),
        "physical_network": Text(
            "The physical network that one is made on, as Neutron knows it.",
            "新建网络所依托的物理网络（Neutron 中的名称）。",
        ),
        "type": Text("How it is told apart on the physical network.", "在物理网络上的类型。"),
        "segment": Text("Its VLAN; planned when left out.", "VLAN 编号；省略时自动规划。"),
        "cidr": Text(
            "The provider's range; the site's block of the zone when left out.",
            "服务商分配的网段；省略时用该网络区的中心地址块。",
        ),
        "gateway": Text("The provider's router; the first address when left out.", "服务商的网关；省略时为首个地址。"),
        "pool": Text(
            "The first and the last address that may be given out; from the tenth on when left out.",
            "可分配的首、末地址；省略时从第十个地址开始。",
        ),
    },
    "Access": {
        "jump": Text(
            "SSH hosts to pass, in order, as user@host or user@host:port.",
            "依次经过的 SSH 跳板机，写作 user@host 或 user@host:port。",
        ),
        "floating": Text(
            "Whether each service server gets a floating address to be entered by.",
            "是否为每台服务服务器分配用于登录的浮动地址。",
        ),
        "management": Text(
            "Where its servers see operators come from, beside the cloud's `management`.",
            "除全云的 `management` 之外，其服务器看到的运维来源网段。",
        ),
    },
    "PowerOff": {
        "command": Text(
            "Powers a server off: a program with its arguments, run without a shell; the host's name is added.",
            "为服务器断电的程序及其参数，不经过 shell 执行；末尾附加主机名。",
        ),
        "query": Text(
            "Ends with exit code 0 only when the server is off; the host's name is added.",
            "仅当服务器已断电时以退出码 0 结束；末尾附加主机名。",
        ),
        "limit": Text("For powering one server off and seeing it off.", "为一台服务器断电并确认的时长。"),
    },
    "Limits": {
        "api": Text("For one answer of its OpenStack.", "其 OpenStack 一次应答的时长。"),
        "boot": Text("Until a new server can be entered.", "新服务器可登录之前的时长。"),
    },
    "Capacity": {
        "vcpus": _VCPUS,
        "ram_gb": _MEMORY,
        "disk_tb": Text("Block storage in TiB.", "块存储（TiB）。"),
    },
    "Link": {
        "between": Text("The two sites it joins.", "所连接的两个中心。"),
        "kind": Text("What sort of line it is.", "线路类型。"),
        "latency_ms": Text("One way, in milliseconds.", "单向时延（毫秒）。"),
        "bandwidth_mbps": Text("Bandwidth in Mbit/s.", "带宽（Mbit/s）。"),
        "carrier": Text(
            "Who runs it; lines of one carrier may fail together.", "运营商；同一运营商的线路可能同时中断。"
        ),
        "duct": Text(
            "The duct it lies in; lines in one duct are cut together.", "所在管道；同管道的线路会同时被挖断。"
        ),
        "transit": Text("Whether it may carry traffic between two other sites.", "是否可为另外两个中心转发流量。"),
    },
    "Zone": {
        "cidr": Text(
            "All its addresses, at all sites; an edge zone needs none where every site says what it has.",
            "其在所有中心的全部地址；各中心均已说明外部网络时，edge 区可省略。",
        ),
        "kind": Text(
            "`tenant` holds servers; `edge` holds floating addresses.", "`tenant` 承载服务器；`edge` 提供浮动地址。"
        ),
        "subnet_prefix": Text(
            "The prefix length of one department's subnet at one site.", "一个部门在一个中心的子网前缀长度。"
        ),
        "title": _TITLE,
    },
    "Tier": {
        "rto": Text("The longest outage (recovery time objective).", "最长中断时间（RTO）。"),
        "rpo": Text("The most data that may be lost (recovery point objective).", "最多可丢失的数据（RPO）。"),
        "gbt20988": Text("The level of GB/T 20988 that is claimed.", "所声明的 GB/T 20988 等级。"),
        "strict": Text(
            "Whether writes stop while no second copy can be made at once.", "无法同步写入第二份副本时是否停止写入。"
        ),
        "failover": Text(
            "How its databases fail over unattended: when the lease expires, or within seconds (needs `sync: city`).",
            "其数据库的自动切换方式：租约到期后切换，或在数秒内切换（需要 `sync: city`）。",
        ),
        "backup_days": Text(
            "How many days back its databases can be restored; without it, at least seven.",
            "其数据库可恢复到多少天之前；未指定时至少 7 天。",
        ),
        "backup_km": Text(
            "How far from each server of its databases one backup repository must be; without it, in another city.",
            "其数据库的每台服务器须有一个备份库至少相距多少公里；未指定时只须位于其他城市。",
        ),
        "full_backup": Text(
            "How often its databases get a full backup; GB/T 20988 asks for `daily` at level 4 and above.",
            "其数据库的全量备份频率；GB/T 20988 第 4 级及以上要求 `daily`。",
        ),
    },
    "FlavorSize": {
        "vcpus": _VCPUS,
        "ram_gb": _MEMORY,
        "disk_gb": Text("Root disk in GiB.", "系统盘（GiB）。"),
    },
    "Opening": {
        "port": Text("The port.", "端口。"),
        "protocol": Text("The protocol.", "协议。"),
        "source": Text(
            "Who may connect: `any`, `department` (its own servers), or a zone.",
            "允许的来源：`any`（任何人）、`department`（本部门）或某个网络区。",
        ),
    },
    "Template": {
        "flavor": _FLAVOR,
        "count": _COUNTED,
        "dr_count": _COUNTED_DR,
        "zone": Text("The zone its servers stand in, one of `zones`.", "服务器所在的网络区，取自 `zones`。"),
        "image": _IMAGE,
        "openings": _OPENINGS,
        "volume_gb": _VOLUME,
        "floating": Text(
            "Whether each server gets a floating address from the edge zone.",
            "是否为每台服务器分配 edge 区的浮动地址。",
        ),
        "title": _TITLE,
    },
    "Application": {
        "template": Text("What it is made from, one of `templates`.", "所用模板，取自 `templates`。"),
        "tier": Text("The promise it is held to, one of `tiers`.", "承诺等级，取自 `tiers`。"),
        "title": _TITLE,
        "count": Text(
            "Servers at each active site, instead of the template's.", "每个 active 中心的台数，替代模板的值。"
        ),
        "dr_count": Text("Servers at each DR site, instead of the template's.", "每个灾备中心的台数，替代模板的值。"),
    },
    "Service": {
        "kind": Text("What it is.", "服务类型。"),
        "department": Text("The department that owns it, one of `departments`.", "所属部门，取自 `departments`。"),
        "placement": Text("Servers per site.", "每个中心的服务器台数。"),
        "tier": Text("The promise it is held to, one of `tiers`.", "承诺等级，取自 `tiers`。"),
        "sync": Text(
            "Where an acknowledged write must already be: `city` means at every active site of the city.",
            "写入确认前须到达之处：`city` 指同城的每个 active 中心。",
        ),
        "uses": Text(
            "The services it stands on; left out, the only service of each kind it needs.",
            "所依赖的服务；省略时取所需类型中唯一的服务。",
        ),
        "webhook": Text(
            "The URL that a monitoring service posts alerts to, without password or query: a topology is not secret.",
            "监控服务推送告警的 URL；拓扑文件不保密，因此不得包含密码或查询参数。",
        ),
        "connections": Text(
            "Client connections that a database server accepts; 10 more are kept for its management.",
            "每台数据库服务器接受的客户端连接数；另有 10 个保留用于管理。",
        ),
        "parameters": Text(
            "PostgreSQL tuning parameters; they override those derived from flavor and volume.",
            "PostgreSQL 调优参数；优先于根据规格与数据卷推算的值。",
        ),
        "pooler": Text(
            "The pool mode of PgBouncer in front of the primary, on a proxy port of its own.",
            "主库前 PgBouncer 的连接池模式，使用单独的代理端口。",
        ),
        "ttl": Text("How long clients may keep a DNS answer.", "客户端可缓存 DNS 应答的时间。"),
        "zone": Text("The zone its servers stand in, one of `zones`.", "服务器所在的网络区，取自 `zones`。"),
        "flavor": _FLAVOR,
        "image": _IMAGE,
        "volume_gb": Text(
            "Size of a data volume per server, in GiB; databases and backups lie on it. 0 means the root disk.",
            "每台服务器的数据卷大小（GiB），存放数据库与备份；0 表示存放在系统盘。",
        ),
        "openings": Text(
            "Ports its servers accept beside those that its kind needs.",
            "除该类服务自身所需之外，服务器另行开放的端口。",
        ),
        "title": _TITLE,
    },
    "Quota": {
        "vcpus": _VCPUS,
        "ram_gb": _MEMORY,
        "disk_gb": Text("Block storage in GiB.", "块存储（GiB）。"),
        "servers": Text("Servers.", "服务器数。"),
        "volumes": Text("Volumes.", "卷数。"),
        "networks": Text("Networks.", "网络数。"),
        "floating_addresses": Text("Floating addresses.", "浮动地址数。"),
        "security_group_rules": Text("Security group rules.", "安全组规则数。"),
    },
    "Department": {
        "title": _TITLE,
        "quota": Text("What it may use at each site.", "在每个中心的配额。"),
        "sites": Text("The sites it lives in; all when empty.", "所在的中心；空则为全部。"),
        "applications": Text("What it runs.", "所运行的应用。"),
    },
    "Image": {
        "release": Text(
            "Its Debian release, which decides the versions of services.", "其 Debian 版本，决定各服务的版本。"
        ),
        "file": Text(
            "Path relative to the topology, inside its folder; left out where every site has the image.",
            "相对于拓扑文件的路径，须在其文件夹之内；各中心均已有该镜像时可省略。",
        ),
        "user": Text("Who may log in to servers made from it.", "可登录由其创建的服务器的用户。"),
        "disk_format": Text("The format of the file.", "文件格式。"),
        "min_disk_gb": Text("The smallest disk it boots from, in GiB.", "启动所需的最小磁盘（GiB）。"),
        "min_ram_mb": Text("The least memory it boots with, in MiB.", "启动所需的最小内存（MiB）。"),
    },
    "Party": {"title": _TITLE},
    "Supervisor": {
        "title": _TITLE,
        "keys": Text(
            "Its public keys of OpenSSH: who may approve a loss of data is on a list signed with one of them.",
            "其 OpenSSH 公钥：可批准数据丢失的人员名单须由其中之一签署。",
        ),
        "evidence": Text(
            "The address where it keeps what proves that reports of drills were not changed.",
            "其留存演练报告未被改动之证明的地址。",
        ),
    },
    "Duties": {
        "supervise": Text("Who plans and supervises (may look).", "管：规划与监督（可查看）。"),
        "operate": Text("Who builds and runs it.", "运：建设与运维。"),
        "use": Text("Who consumes it.", "用：提出需求并使用。"),
    },
    "Rules": {
        "min_active_sites": Text("How many active sites must always remain.", "始终须保有的 active 中心数。"),
        "max_primaries": Text("How many writable primaries a service may have.", "一个服务最多可有的可写主库数。"),
    },
    "Drill": {
        "scenario": Text("What is rehearsed, one of `govcloud drill list`.", "演练的场景，见 `govcloud drill list`。"),
        "carrier": Text("The carrier that fails.", "失效的运营商。"),
        "site": Text("The site it strikes, one of `sites`.", "所针对的中心，取自 `sites`。"),
        "service": Text("The service it strikes, one of `services`.", "所针对的服务，取自 `services`。"),
        "schedule": Text(
            "When it runs, as a systemd calendar expression; in `time_zone` unless it ends with a zone.",
            "执行时间，systemd 日历表达式；末尾未写时区时按 `time_zone` 计。",
        ),
        "window": Text("How long it may take.", "允许的时长。"),
        "level": Text("How far it goes.", "演练深度。"),
    },
    "AcceptedDrift": {
        "id": Text("Its id, as `govcloud drift` shows it.", "`govcloud drift` 所显示的 id。"),
        "reason": Text("Why it may stay.", "保留的理由。"),
        "until": Text("Its last day.", "保留的最后一天。"),
    },
    "Accepted": {
        "finding": Text("Its id.", "警告编号。"),
        "at": Text("The path that it names, such as `links.1.duct`.", "警告所指的路径，如 `links.1.duct`。"),
        "reason": Text("Why it may stay.", "接受的理由。"),
        "until": Text("The last day, in quotes.", "截止日期，须加引号。"),
    },
    "Titles": {
        "zh": Text("In Chinese.", "中文。"),
        "en": Text("In English.", "英文。"),
    },
}
