"""English and Chinese descriptions of the topology keys of sites and links."""

from govcloud.text import Text

_TITLE = Text("The display name.", "显示名称。")
_VCPUS = Text("Virtual CPUs.", "虚拟 CPU 数。")
_MEMORY = Text("Memory in GiB.", "内存（GiB）。")

SITE_KEY_DESCRIPTIONS: dict[str, dict[str, Text]] = {
    "Site": {
        "role": Text(
            "`active` serves users at all times; `dr` is on standby and holds replicas.",
            "`active` 持续提供服务；`dr` 保存副本待命。",
        ),
        "city": Text("The city of the site; `sync: city` refers to it.", "所在城市；`sync: city` 以此为准。"),
        "openstack": Text("The name of the site's entry in clouds.yaml.", "其在 clouds.yaml 中的条目。"),
        "title": _TITLE,
        "location": Text("The site's coordinates; required by `backup_km`.", "所在位置；`backup_km` 以此计算。"),
        "power": Text("The site's power feeds; sites that share a feed fail together.", "供电来源；同名者会同时断电。"),
        "capacity": Text("The resources available at the site.", "可提供的资源。"),
        "external": Text(
            "The external network for each edge zone; default: a VLAN on the physical network `public`.",
            "每个 edge 区的外部网络；省略时使用物理网络 `public` 上的 VLAN。",
        ),
        "images": Text(
            "Images that already exist in the site's Glance, by name or ID; they are not uploaded.",
            "其 Glance 中已有的镜像（名称或 ID），不再上传。",
        ),
        "roles": Text(
            "The site's names for the Keystone roles manager, member and reader, if they differ.",
            "其 Keystone 中各职责角色的名称（名称不同时填写）。",
        ),
        "availability_zone": Text(
            "The availability zone of the site's servers; Nova's default if omitted.",
            "服务器所在的可用区；省略时用 Nova 的默认值。",
        ),
        "volume_zone": Text(
            "The Cinder availability zone of new volumes; Cinder's default if omitted.",
            "新建卷所在的 Cinder 可用区；省略时用 Cinder 的默认值。",
        ),
        "volume_type": Text(
            "The Cinder type of the site's volumes; Cinder's default if omitted.",
            "本中心云硬盘的 Cinder 类型；省略时用 Cinder 的默认值。",
        ),
        "boot_from_volume": Text(
            "Whether new servers have their root disk on a Cinder volume, which counts towards the quota.",
            "新建服务器的系统盘是否使用 Cinder 云硬盘；该云硬盘计入配额。",
        ),
        "flavor_properties": Text(
            "The extra specs of every flavor at the site, such as `hw:mem_page_size: large`.",
            "本中心各规格的附加属性，如 `hw:mem_page_size: large`。",
        ),
        "dns_servers": Text(
            "The resolvers that the site's servers get by DHCP; Neutron's own if omitted.",
            "本中心的服务器通过 DHCP 获得的 DNS 服务器；省略时用 Neutron 自带的。",
        ),
        "domain": Text(
            "The name of the Keystone domain for the cloud's projects, groups and accounts; Keystone's default domain "
            "if omitted.",
            "存放本云项目、用户组和账号的 Keystone 域的名称；省略时用 Keystone 的默认域。",
        ),
        "access": Text("How operators reach the site's servers over SSH.", "运维人员如何登录其服务器。"),
        "power_off": Text(
            "Out-of-band commands that power off a database server and check that it is off.",
            "带外命令：为数据库服务器断电，并查询是否已断电。",
        ),
        "time_servers": Text(
            "The NTP servers for the site's hosts, by name or address.", "其主机的 NTP 服务器（名称或地址）。"
        ),
        "limits": Text("The site's timeouts.", "该中心的超时时间。"),
        "movers": Text(
            "The servers that copy disks; required where an application with `protect` runs or is copied to.",
            "负责复制磁盘的服务器；设有 `protect` 的应用所在的中心及其目标中心均须填写。",
        ),
        "ceph": Text(
            "Access to the site's Ceph, so that a copy reads only the changed blocks instead of whole disks.",
            "对本中心 Ceph 的访问；复制时只读取变化的数据块，而无需读取整块磁盘。",
        ),
        "waived_checks": Text(
            "Preflight checks that the site's team has waived, as check ID and reason. They do not stop `deploy`.",
            "中心运维团队已豁免的预检项，写作检查项编号与理由；这些检查项不会阻止 `deploy`。",
        ),
    },
    "Location": {
        "latitude": Text(
            "Degrees north; one decimal place is accurate to 11 km.", "北纬度数；一位小数约精确到 11 公里。"
        ),
        "longitude": Text("Degrees east.", "东经度数。"),
    },
    "External": {
        "network": Text("An existing external network, by name or ID.", "已有的外部网络（名称或 ID）。"),
        "physical_network": Text(
            "The Neutron physical network on which to create the external network.",
            "新建网络所依托的物理网络（Neutron 中的名称）。",
        ),
        "type": Text("The provider network type.", "提供商网络的类型。"),
        "segment": Text("The VLAN ID; allocated automatically if omitted.", "VLAN 编号；省略时自动规划。"),
        "cidr": Text(
            "The provider's address range; default: the site's block of the zone.",
            "服务商分配的网段；省略时用该网络区的中心地址块。",
        ),
        "gateway": Text("The provider's gateway; default: the first address.", "服务商的网关；省略时为首个地址。"),
        "pool": Text(
            "The first and last address of the allocation pool; by default it starts at the tenth address.",
            "可分配的首、末地址；省略时从第十个地址开始。",
        ),
    },
    "Access": {
        "jump": Text(
            "SSH jump hosts, in order, as [user@]host[:port]. The host may be an alias from your SSH configuration.",
            "依次经过的 SSH 跳板机，写作 [user@]host[:port]；host 可以是 SSH 配置中的别名。",
        ),
        "floating": Text(
            "Whether each server of a service gets a floating IP address for SSH.",
            "是否为每台服务服务器分配用于登录的浮动地址。",
        ),
        "management": Text(
            "An additional source network for operator access, besides the cloud's `management`.",
            "除全云的 `management` 之外，其服务器看到的运维来源网段。",
        ),
    },
    "PowerOff": {
        "command": Text(
            "The command that powers a server off. It runs without a shell, with the host name appended.",
            "为服务器断电的程序及其参数，不经过 shell 执行；末尾附加主机名。",
        ),
        "query": Text(
            "A command that exits with 0 only if the server is off. The host name is appended.",
            "仅当服务器已断电时以退出码 0 结束；末尾附加主机名。",
        ),
        "limit": Text("Timeout for powering one server off and confirming it.", "为一台服务器断电并确认的超时时间。"),
    },
    "Limits": {
        "api": Text("Timeout for one OpenStack API request.", "单次 OpenStack API 请求的超时时间。"),
        "boot": Text(
            "Timeout for a new server to accept SSH. If unset, console output extends it.",
            "等待新服务器可通过 SSH 登录的超时时间。未设置时，控制台有新输出即延长。",
        ),
    },
    "Capacity": {
        "vcpus": _VCPUS,
        "ram_gb": _MEMORY,
        "disk_tb": Text("Block storage in TiB.", "块存储（TiB）。"),
    },
    "Link": {
        "between": Text("The two sites that the link connects.", "所连接的两个中心。"),
        "kind": Text("The type of link.", "线路类型。"),
        "latency_ms": Text("One-way latency in milliseconds.", "单向时延（毫秒）。"),
        "bandwidth_mbps": Text("Bandwidth in Mbit/s.", "带宽（Mbit/s）。"),
        "carrier": Text(
            "The carrier; links of the same carrier may fail together.", "运营商；同一运营商的线路可能同时中断。"
        ),
        "duct": Text(
            "The cable duct; links in the same duct are cut together.", "所在管道；同管道的线路会同时被挖断。"
        ),
        "transit": Text(
            "Whether the link may carry traffic between two other sites.", "是否可为另外两个中心转发流量。"
        ),
    },
}
