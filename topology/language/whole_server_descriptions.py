"""English and Chinese descriptions of the objects and keys that protect whole servers."""

from govcloud.text import Text

WHOLE_SERVER_OBJECT_DESCRIPTIONS: dict[str, Text] = {
    "Movers": Text(
        "What a site's movers are made of. A mover is a disposable server that copies one department's disks.",
        "本中心复制代理的构成。复制代理是一次性的服务器，负责复制一个部门的磁盘。",
    ),
    "Ceph": Text(
        "Read-only access to the Ceph pool of a site's volumes.", "对本中心数据卷所在 Ceph 存储池的只读访问。"
    ),
    "Protect": Text(
        "How an application's servers are copied whole to another site.", "如何将应用的服务器整机复制到另一个中心。"
    ),
}

WHOLE_SERVER_KEY_DESCRIPTIONS: dict[str, dict[str, Text]] = {
    "Movers": {
        "network": Text(
            "An existing network, by name or ID, that the controller and the other sites' movers can reach.",
            "已有的网络（名称或 ID），须能从控制机和其他中心的复制代理访问。",
        ),
        "image": Text("An existing Debian cloud image, by name or ID.", "已有的 Debian 云镜像（名称或 ID）。"),
        "flavor": Text("An existing flavor, by name or ID.", "已有的规格（名称或 ID）。"),
        "user": Text("The image's SSH login user.", "该镜像的 SSH 登录用户。"),
    },
    "Ceph": {
        "config": Text(
            "The path of a ceph.conf on the controller, which names the monitors and the keyring.",
            "控制机上 ceph.conf 的路径，其中指明 monitor 与密钥环。",
        ),
        "pool": Text("The pool that holds Cinder's volumes.", "保存 Cinder 数据卷的存储池。"),
        "user": Text("The Ceph user with read-only access to the pool.", "对该存储池只读的 Ceph 用户。"),
    },
    "Protect": {
        "to": Text(
            "The site that keeps the recovery points. The department needs a stack there.",
            "保存恢复点的中心；部门须在该中心有堆栈。",
        ),
        "every": Text(
            "The time between recovery points; default: a third of the tier's RPO.",
            "恢复点之间的间隔；默认为等级 RPO 的三分之一。",
        ),
        "keep": Text("How long recovery points are kept.", "恢复点的保留时长。"),
        "consistency": Text(
            "How a server's disks are made to agree: `crash` needs a single disk or a stopped server, `pause` permits "
            "pausing the server, and `quiesce` has its guest agent freeze the file systems.",
            "如何保证服务器各磁盘一致：`crash` 要求只有一块磁盘或服务器已停止，`pause` 允许暂停服务器，"
            "`quiesce` 由客户机代理冻结文件系统。",
        ),
        "max_pause": Text(
            "The longest pause that `consistency: pause` permits.", "`consistency: pause` 允许的最长暂停时间。"
        ),
        "bandwidth_mbps": Text(
            "A limit for this application's copies, in Mbit/s. All copies together use at most half of the link.",
            "本应用复制流量的上限（Mbit/s）；所有复制合计至多使用线路带宽的一半。",
        ),
    },
}
