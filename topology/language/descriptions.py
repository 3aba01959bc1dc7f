"""English and Chinese descriptions of every topology object and key, for the JSON Schema and the reference."""

from govcloud.text import Text
from topology.language.application_descriptions import APPLICATION_KEY_DESCRIPTIONS, APPLICATION_OBJECT_DESCRIPTIONS
from topology.language.billing_descriptions import (
    BILLING_KEY_DESCRIPTIONS,
    BILLING_OBJECT_DESCRIPTIONS,
    BILLING_SECTION_DESCRIPTIONS,
    OWNER_KEY_DESCRIPTION,
)
from topology.language.data_flow_descriptions import DATA_FLOW_KEY_DESCRIPTIONS, DATA_FLOW_OBJECT_DESCRIPTIONS
from topology.language.flow_descriptions import FLOW_KEY_DESCRIPTIONS, FLOW_OBJECT_DESCRIPTIONS
from topology.language.mysql_descriptions import MYSQL_KEY_DESCRIPTIONS, MYSQL_OBJECT_DESCRIPTIONS
from topology.language.receiver_descriptions import RECEIVER_KEY_DESCRIPTIONS, RECEIVER_OBJECT_DESCRIPTIONS
from topology.language.rehearsal_descriptions import (
    CONSENT_KEY_DESCRIPTION,
    REHEARSAL_KEY_DESCRIPTIONS,
    REHEARSAL_OBJECT_DESCRIPTIONS,
)
from topology.language.site_descriptions import SITE_KEY_DESCRIPTIONS
from topology.language.whole_server_descriptions import WHOLE_SERVER_KEY_DESCRIPTIONS, WHOLE_SERVER_OBJECT_DESCRIPTIONS

OBJECT_DESCRIPTIONS: dict[str, Text] = {
    "Cloud": Text("The whole cloud; the top level of the topology.", "整个政务云：拓扑文件的顶层。"),
    "Site": Text("One data centre.", "一个数据中心。"),
    "Capacity": Text("The resources available at a site.", "一个中心可提供的资源。"),
    "Location": Text("The geographic position of a site.", "中心所在的位置。"),
    "External": Text(
        "A site's external network for an edge zone: an existing one, or the physical network to create it on.",
        "中心为 edge 区提供的条件：已有的外部网络，或新建网络所依托的物理网络。",
    ),
    "Access": Text(
        "How operators reach a site's servers over SSH; by default, by a direct route.",
        "运维人员如何登录该中心的服务器；默认直接路由可达。",
    ),
    "PowerOff": Text(
        "Out-of-band commands to power off a database server when both the host and Nova are unreachable.",
        "主机与 Nova 均不可达时，为数据库服务器断电的带外命令。",
    ),
    "Limits": Text("The timeouts of a site.", "该中心的超时时间。"),
    "Link": Text("A WAN link between two sites.", "两个中心之间的一条线路。"),
    "Zone": Text("A network zone that exists at every site.", "每个中心内的一个网络区。"),
    "Tier": Text(
        "A service tier: RTO, RPO and backup policy.",
        "服务等级：RTO、RPO 与备份策略。",
    ),
    "FlavorSize": Text("The size of one server.", "一台服务器的规格。"),
    "Opening": Text(
        "An ingress rule: a port that a server accepts connections on.", "入站规则：服务器开放的一个端口。"
    ),
    "Template": Text("A server template for applications.", "应用所依据的模板。"),
    **APPLICATION_OBJECT_DESCRIPTIONS,
    "Service": Text("A replicated shared service, such as a database.", "有副本的公共服务，如数据库。"),
    "Quota": Text("A department's resource quota at each site.", "一个部门在每个中心可用的配额。"),
    "Department": Text(
        "A tenant, with one OpenStack project at each of its sites.", "租户：在所在的每个中心各有一个 OpenStack 项目。"
    ),
    "Image": Text("A boot image, uploaded to every site.", "启动镜像，上传至每个中心。"),
    "Party": Text("An organisation that operates or uses the cloud.", "运维或使用该云的单位。"),
    "Supervisor": Text("An organisation that supervises the cloud.", "承担监督职责的单位。"),
    "Duties": Text("The organisations that supervise, operate and use the cloud.", "管、运、用三方职责。"),
    **FLOW_OBJECT_DESCRIPTIONS,
    **MYSQL_OBJECT_DESCRIPTIONS,
    **DATA_FLOW_OBJECT_DESCRIPTIONS,
    "Rules": Text("Safety rules that every plan is checked against.", "每个计划都须遵守的安全规则。"),
    "Drill": Text("A failure drill.", "一次故障演练。"),
    **BILLING_OBJECT_DESCRIPTIONS,
    **REHEARSAL_OBJECT_DESCRIPTIONS,
    **WHOLE_SERVER_OBJECT_DESCRIPTIONS,
    **RECEIVER_OBJECT_DESCRIPTIONS,
    "Accepted": Text("A validation warning that is suppressed until a date.", "在某日之前予以接受的警告。"),
    "AcceptedDrift": Text("Manual drift that is tolerated until a date.", "在某日之前允许保留的手工添加项。"),
    "Titles": Text("Display text in Chinese, English or both.", "用于显示的自由文本，可中英双语。"),
}

_TITLE = Text("The display name.", "显示名称。")
_COUNT = Text("Servers at each active site.", "每个生产中心的服务器台数。")
_DR_COUNT = Text("Servers at each DR site.", "每个灾备中心的服务器台数。")
_IMAGE = Text(
    "The boot image, one of `images`. `default_image` changes the default.",
    "启动镜像，取自 `images`；默认值可用 `default_image` 更改。",
)
_VOLUME = Text("Size of a data volume per server, in GiB; 0 means none.", "每台服务器的数据卷大小（GiB）；0 表示没有。")
_OPENINGS = Text(
    "The ingress rules of its servers; all other ports are closed.", "服务器的入站规则；其余端口一律关闭。"
)
_VCPUS = Text("Virtual CPUs.", "虚拟 CPU 数。")
_MEMORY = Text("Memory in GiB.", "内存（GiB）。")
_FLAVOR = Text("The size of each server.", "每台服务器的规格。")

KEY_DESCRIPTIONS: dict[str, dict[str, Text]] = {
    "Cloud": {
        "cloud": Text("The name of the cloud; stacks and files are named after it.", "云的名称；堆栈与文件以此命名。"),
        "title": _TITLE,
        "time_zone": Text(
            "The time zone of drill schedules (default: the controller's), and of nightly backups and new databases "
            "(default: UTC).",
            "演练时间（默认为控制机的时区）以及夜间备份与新建数据库（默认为 UTC）所用的时区。",
        ),
        "sites": Text("The data centres.", "数据中心。"),
        "links": Text("The WAN links between the sites.", "中心之间的线路。"),
        "internal_domains": Text(
            "The DNS domains that hosts reach without the internet, such as `gov.cn`. Only validation uses this.",
            "主机不经互联网即可访问的域名后缀，如 `gov.cn`。仅用于校验。",
        ),
        "management": Text(
            "The network from which operators, drills and probes reach the servers.",
            "运维、演练与测量访问服务器所用的网络。",
        ),
        "zones": Text(
            "The network zones, each split into 8 site blocks.",
            "网络区；每个划分为 8 个中心地址块。",
        ),
        "tiers": Text("The recovery objectives of applications and services.", "应用与服务须达到的恢复目标等级。"),
        "images": Text("The boot images.", "启动镜像。"),
        "default_image": Text(
            "The image of each template and service that names none.", "未指定镜像的模板和服务所用的镜像。"
        ),
        "templates": Text("The server templates for applications.", "应用模板。"),
        "services": Text("The replicated services.", "有副本的公共服务。"),
        "departments": Text("The departments (tenants).", "各部门（租户）。"),
        "external_systems": Text("The systems outside the cloud that it is connected to.", "与本云相连的外部系统。"),
        "network_flows": Text(
            "The permitted connections between tenants, and with external systems.",
            "租户之间以及与外部系统之间允许的网络访问。",
        ),
        "data_flows": Text("The tables that are replicated between databases.", "在数据库之间复制的表。"),
        "waves": Text("The groups of databases that migrate into the cloud together.", "一同迁移上云的各批次数据库。"),
        "rules": Text("The safety rules.", "安全规则。"),
        "duties": Text("The organisations that supervise, operate and use the cloud.", "管、运、用职责。"),
        "drills": Text("The failure drills.", "演练。"),
        **BILLING_SECTION_DESCRIPTIONS,
        "rehearsals": Text(
            "Permits drills on production. Without it, no fault is injected outside a lab.",
            "允许在生产环境执行演练。未填写时，不会向实验环境之外注入故障。",
        ),
        "accepted_drift": Text("Manually created resources that are tolerated.", "允许保留的手工添加项。"),
        "accepted": Text(
            "Warnings of `govcloud validate` that have been reviewed and accepted.",
            "已有人负责并予以接受的 `govcloud validate` 警告。",
        ),
    },
    **SITE_KEY_DESCRIPTIONS,
    "Zone": {
        "cidr": Text(
            "The zone's address range across all sites; optional for an edge zone if every site declares its own.",
            "其在所有中心的全部地址；各中心均已说明外部网络时，edge 区可省略。",
        ),
        "kind": Text(
            "`tenant` holds servers; `edge` holds floating addresses.", "`tenant` 承载服务器；`edge` 提供浮动地址。"
        ),
        "exposure": Text(
            "What validation allows in a tenant zone. `internet`: public servers, and no data. "
            "`isolated`: no public servers, and its data stays inside.",
            "校验时 tenant 网络区允许的内容。`internet`：可有公网服务器，不存放数据。"
            "`isolated`：没有公网服务器，数据不出区。",
        ),
        "subnet_prefix": Text(
            "The prefix length of one department's subnet at one site.", "一个部门在一个中心的子网前缀长度。"
        ),
        "title": _TITLE,
    },
    "Tier": {
        "rto": Text("The longest allowed outage (recovery time objective).", "最长中断时间（RTO）。"),
        "rpo": Text("The most data that may be lost (recovery point objective).", "最多可丢失的数据（RPO）。"),
        "gbt20988": Text("The claimed GB/T 20988 disaster recovery level.", "所声明的 GB/T 20988 等级。"),
        "strict": Text(
            "Whether a commit always waits for a second site: the other active site, or else the DR site. "
            "Default: true with `rpo: 0s`, which requires it; otherwise false.",
            "提交是否始终等待第二个中心：另一生产中心，其不可用时为灾备中心。"
            "`rpo: 0s` 时默认且必须为 true，否则默认为 false。",
        ),
        "failover": Text(
            "Automatic failover: `fast` takes seconds; `lease` waits for lease expiry, as any database with "
            "`sync: none` does.",
            "自动切换方式：`fast` 在数秒内切换；`lease` 等待租约到期，`sync: none` 的数据库总是如此。",
        ),
        "backup_days": Text(
            "How many days back the tier's databases can be restored; default: at least 7.",
            "其数据库可恢复到多少天之前；未指定时至少 7 天。",
        ),
        "backup_km": Text(
            "Minimum distance in km from each database server to some backup repository; default: another city.",
            "其数据库的每台服务器须有一个备份库至少相距多少公里；未指定时只须位于其他城市。",
        ),
        "rehearse_every": Text(
            "How often each failure must be rehearsed before it is overdue; the default depends on `gbt20988`.",
            "每类故障须多久演练一次，超过即为逾期；默认值取决于 `gbt20988`。",
        ),
        "full_backup": Text(
            "How often databases get a full backup; GB/T 20988 requires `daily` at level 4 and above.",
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
        "count": _COUNT,
        "dr_count": _DR_COUNT,
        "zone": Text("The network zone of its servers, one of `zones`.", "服务器所在的网络区，取自 `zones`。"),
        "image": _IMAGE,
        "openings": _OPENINGS,
        "volume_gb": _VOLUME,
        "floating": Text(
            "Whether each server gets a floating address from the edge zone.",
            "是否为每台服务器分配 edge 区的浮动地址。",
        ),
        "title": _TITLE,
    },
    **APPLICATION_KEY_DESCRIPTIONS,
    "Service": {
        "kind": Text("The type of service.", "服务类型。"),
        "drills": CONSENT_KEY_DESCRIPTION,
        "department": Text("The department that owns it, one of `departments`.", "所属部门，取自 `departments`。"),
        "placement": Text("Servers per site.", "每个中心的服务器台数。"),
        "tier": Text("The service tier, one of `tiers`.", "服务等级，取自 `tiers`。"),
        "sync": Text(
            "With `city`, a write is acknowledged once a second active site has it. The default is `none` unless the "
            "service is a database at two active sites of one city.",
            "`city` 表示写入到达第二个生产中心后才确认。"
            "仅部署在同城两个生产中心的数据库默认为 `city`，其余默认为 `none`。",
        ),
        "uses": Text(
            "The services that this service depends on; default: the only service of each required kind.",
            "所依赖的服务；省略时取所需类型中唯一的服务。",
        ),
        "webhook": Text(
            "The URL to which a monitoring service posts alerts. No password or query: a topology is not secret.",
            "监控服务推送告警的 URL；拓扑文件不保密，因此不得包含密码或查询参数。",
        ),
        "receivers": Text(
            "Those to whom a monitoring service sends alerts, by name.", "监控服务的告警接收方，按名称列出。"
        ),
        "remote_write": Text(
            "The existing Prometheus servers to which a monitoring service sends its metrics, by name.",
            "监控服务将指标发往的已有 Prometheus，按名称列出。",
        ),
        "connections": Text(
            "Client connections that a database server accepts; 10 more are reserved for administration.",
            "每台数据库服务器接受的客户端连接数；另有 10 个保留用于管理。",
        ),
        "parameters": Text(
            "PostgreSQL tuning parameters; they override those derived from flavor and volume.",
            "PostgreSQL 调优参数；优先于根据规格与数据卷推算的值。",
        ),
        "pooler": Text(
            "The pool mode of a PgBouncer in front of the primary, served on a separate proxy port.",
            "主库前 PgBouncer 的连接池模式，使用单独的代理端口。",
        ),
        "audit": Text(
            "Whether a database records logins, privilege changes and schema changes. A change restarts PostgreSQL.",
            "数据库是否记录登录、权限变更与结构变更。修改后 PostgreSQL 将重启。",
        ),
        "mysql": Text("The settings of a mysql service.", "mysql 服务的设置。"),
        "ttl": Text("How long clients may cache a DNS answer.", "客户端可缓存 DNS 应答的时间。"),
        "zone": Text("The network zone of its servers, one of `zones`.", "服务器所在的网络区，取自 `zones`。"),
        "flavor": _FLAVOR,
        "image": _IMAGE,
        "volume_gb": Text(
            "Size in GiB of each server's data volume, which holds databases and backups; 0 uses the root disk.",
            "每台服务器的数据卷大小（GiB），存放数据库与备份；0 表示存放在系统盘。",
        ),
        "volume_type": Text(
            "The Cinder type of the data volumes at every site, such as an encrypted one; default: the site's.",
            "各中心数据卷的 Cinder 类型，如加密类型；默认为所在中心的设置。",
        ),
        "openings": Text(
            "Ingress rules in addition to those that the service's kind needs.",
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
        "owner": OWNER_KEY_DESCRIPTION,
        "renamed_from": Text(
            "The name that the department was first deployed with. Its resources keep that name, so keep this key.",
            "部门首次部署时的名称。其资源沿用该名称，因此须一直保留此键。",
        ),
        "quota": Text("The department's quota at each site.", "在每个中心的配额。"),
        "sites": Text("The department's sites; all sites if empty.", "所在的中心；空则为全部。"),
        "existing": Text(
            "The ID of the project that the department already has, by site. govcloud builds nothing for it there.",
            "部门在各中心已有项目的 ID；govcloud 不在这些中心为其建设任何资源。",
        ),
        "applications": Text("The department's applications.", "所运行的应用。"),
    },
    "Image": {
        "release": Text(
            "The image's Debian release, which determines the service versions.", "其 Debian 版本，决定各服务的版本。"
        ),
        "architecture": Text(
            "The image's processor architecture; `arm64` is for Kunpeng and Phytium servers.",
            "其处理器架构；鲲鹏、飞腾服务器使用 `arm64`。",
        ),
        "file": Text(
            "Path relative to the topology, inside its folder; omit it if every site already has the image.",
            "相对于拓扑文件的路径，须在其文件夹之内；各中心均已有该镜像时可省略。",
        ),
        "user": Text("The SSH login user of servers created from the image.", "由其创建的服务器的 SSH 登录用户。"),
        "disk_format": Text("The format of the file.", "文件格式。"),
        "min_disk_gb": Text("The minimum disk size in GiB.", "启动所需的最小磁盘（GiB）。"),
        "min_ram_mb": Text("The minimum memory in MiB.", "启动所需的最小内存（MiB）。"),
    },
    "Party": {"title": _TITLE},
    "Supervisor": {
        "title": _TITLE,
        "keys": Text(
            "The supervisor's OpenSSH public keys. The list of people who may approve data loss must be signed with "
            "one of them.",
            "其 OpenSSH 公钥：可批准数据丢失的人员名单须由其中之一签署。",
        ),
        "evidence": Text(
            "The URL where the supervisor stores journal hashes, which prove that drill reports are unmodified.",
            "其留存哈希链链头的地址，用于证明演练报告未被改动。",
        ),
    },
    "Duties": {
        "supervise": Text(
            "Organisations that plan and supervise, with the role `reader`.", "管：规划与监督，角色为 reader。"
        ),
        "operate": Text("Organisations that build and operate the cloud.", "运：建设与运维。"),
        "use": Text("Organisations that use the cloud.", "用：提出需求并使用。"),
    },
    **FLOW_KEY_DESCRIPTIONS,
    **MYSQL_KEY_DESCRIPTIONS,
    **DATA_FLOW_KEY_DESCRIPTIONS,
    "Rules": {
        "min_active_sites": Text("How many active sites must always remain.", "始终须保有的生产中心数。"),
        "max_primaries": Text("How many writable primaries a service may have.", "一个服务最多可有的可写主库数。"),
    },
    "Drill": {
        "scenario": Text(
            "The scenario: one of `govcloud drill list`, or `test-failover` for an isolated test failover.",
            "演练的场景，见 `govcloud drill list`；`test-failover` 表示隔离切换测试。",
        ),
        "host": Text("The target server, for a scenario that takes `--host`.", "所针对的服务器，对应 `--host`。"),
        "link": Text("The target link, for a scenario that takes `--link`.", "所针对的线路，对应 `--link`。"),
        "applications": Text(
            "The applications of a `test-failover`, each as DEPARTMENT-NAME; default: all that allow it.",
            "`test-failover` 所测试的应用，写作 部门-应用；默认为所有已许可的应用。",
        ),
        "source": Text(
            "Where a `test-failover` takes its data from: the replica at the DR site, or the backups.",
            "`test-failover` 的数据来源：灾备中心的副本或备份。",
        ),
        "carrier": Text("The carrier that fails.", "失效的运营商。"),
        "site": Text(
            "The target site, one of `sites`. By default, the site that has the primary when the drill starts.",
            "所针对的中心，取自 `sites`；默认为演练开始时主库所在的中心。",
        ),
        "service": Text("The target service, one of `services`.", "所针对的服务，取自 `services`。"),
        "schedule": Text(
            "A systemd calendar expression, in `time_zone` unless it ends with its own time zone.",
            "执行时间，systemd 日历表达式；末尾未写时区时按 `time_zone` 计。",
        ),
        "window": Text("The time window allowed for the drill.", "演练的时间窗口。"),
        "level": Text(
            "The scope: plan only (`tabletop`), one service (`functional`) or all (`full`).",
            "演练范围：仅推演（`tabletop`）、单个服务（`functional`）或全部（`full`）。",
        ),
    },
    **BILLING_KEY_DESCRIPTIONS,
    **REHEARSAL_KEY_DESCRIPTIONS,
    **WHOLE_SERVER_KEY_DESCRIPTIONS,
    **RECEIVER_KEY_DESCRIPTIONS,
    "AcceptedDrift": {
        "id": Text("The resource ID, as shown by `govcloud drift`.", "`govcloud drift` 所显示的 id。"),
        "reason": Text("Why the resource is tolerated.", "保留的理由。"),
        "until": Text("The last day on which it is tolerated.", "保留的最后一天。"),
    },
    "Accepted": {
        "finding": Text("The ID of the warning.", "警告编号。"),
        "at": Text("The topology path in the warning, such as `links.1.duct`.", "警告所指的路径，如 `links.1.duct`。"),
        "reason": Text("Why the warning is accepted.", "接受的理由。"),
        "until": Text("The last day on which it is accepted, in quotes.", "截止日期，须加引号。"),
    },
    "Titles": {
        "zh": Text("In Chinese.", "中文。"),
        "en": Text("In English.", "英文。"),
    },
}
