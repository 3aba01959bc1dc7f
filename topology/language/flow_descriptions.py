"""English and Chinese descriptions of the objects and keys for external systems and network flows."""

from govcloud.text import Text

_TITLE = Text("The display name.", "显示名称。")

FLOW_OBJECT_DESCRIPTIONS: dict[str, Text] = {
    "ExternalSystem": Text(
        "A system that the cloud is connected to but does not build, such as a provincial platform.",
        "与本云相连但不由本云建设的系统，如省级平台。",
    ),
    "NetworkFlow": Text("Permission for one party to connect to another.", "允许一方连接另一方的网络访问关系。"),
}

FLOW_KEY_DESCRIPTIONS: dict[str, dict[str, Text]] = {
    "ExternalSystem": {
        "networks": Text("Its address ranges, as the cloud's servers see them.", "本云服务器所见的该系统的网段。"),
        "postgresql": Text(
            "Its database server, for data flows and waves.", "其数据库服务器，供数据流与迁移批次使用。"
        ),
        "title": _TITLE,
    },
    "NetworkFlow": {
        "source": Text(
            "The client: an application (DEPARTMENT-APPLICATION), a department, an external system or a CIDR.",
            "发起连接的一方：应用（部门-应用）、部门、外部系统或网段。",
        ),
        "target": Text(
            "The server: an application, all applications of a department, or an external system that the source "
            "depends on.",
            "接受连接的一方：应用、某部门的全部应用，或发起方所依赖的外部系统。",
        ),
        "ports": Text("The target's ports, such as `[443, 8000-8010]`.", "目标端口，如 `[443, 8000-8010]`。"),
        "protocol": Text("The transport protocol.", "传输协议。"),
        "title": _TITLE,
    },
}
