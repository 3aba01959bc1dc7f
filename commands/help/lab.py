"""The help texts of the commands under `govcloud lab`."""

from __future__ import annotations

from commands.help.command_help import EXAMPLE_TOPOLOGY, CommandHelp
from govcloud.text import Text

_EXAMPLE = EXAMPLE_TOPOLOGY

LAB_COMMAND_HELP: dict[str, CommandHelp] = {
    "lab check": CommandHelp(
        Text(
            "Check whether this machine can run the lab, and list what is missing.",
            "检查本机能否运行实验环境，并指出缺少什么。",
        ),
        (f"govcloud lab check {_EXAMPLE}",),
    ),
    "lab up": CommandHelp(
        Text(
            "Start the sites of a topology as real OpenStack clouds and write clouds.yaml.",
            "把拓扑中的数据中心建成真实的 OpenStack，并写出 clouds.yaml。",
        ),
        (f"govcloud lab up {_EXAMPLE}",),
    ),
    "lab down": CommandHelp(
        Text("Stop the lab and remove everything it created.", "拆除实验环境，并清除其创建的全部内容。"),
        (f"govcloud lab down {_EXAMPLE}",),
    ),
    "lab status": CommandHelp(
        Text("Show which parts of the lab are running.", "显示实验环境的运行情况。"),
        (f"govcloud lab status {_EXAMPLE}",),
    ),
    "lab cut": CommandHelp(
        Text(
            "Disconnect sites, links, carriers or hosts. Traffic within a disconnected site is not affected.",
            "切断数据中心、线路、运营商或主机；数据中心内部不受影响。",
        ),
        (f"govcloud lab cut {_EXAMPLE} --site donghai", f"govcloud lab cut {_EXAMPLE} --link donghai-anxi-unicom"),
    ),
    "lab slow": CommandHelp(
        Text(
            "Degrade WAN links: add latency or packet loss, or limit bandwidth.",
            "劣化线路：增加时延、丢包，或限制带宽。",
        ),
        (f"govcloud lab slow {_EXAMPLE} --carrier telecom --latency 20 --loss 1",),
    ),
    "lab heal": CommandHelp(
        Text(
            "Undo `lab cut` and `lab slow`, everywhere or for the given targets.",
            "撤销全部或指定对象的断网与线路劣化。",
        ),
        (f"govcloud lab heal {_EXAMPLE}", f"govcloud lab heal {_EXAMPLE} --site donghai"),
    ),
    "lab power": CommandHelp(
        Text(
            "Cut the power of sites, feeds or hosts abruptly, or restore it. A site's servers then stay off.",
            "立即切断数据中心、供电线路或主机的电源，或恢复供电。数据中心恢复供电后，其云服务器仍保持关机。",
        ),
        (f"govcloud lab power off {_EXAMPLE} --feed grid-west", f"govcloud lab power on {_EXAMPLE} --feed grid-west"),
    ),
    "lab shell": CommandHelp(
        Text(
            "Open a shell on a host, or on the operator workstation of a site.",
            "在主机或数据中心的运维终端上打开命令行。",
        ),
        (
            f"govcloud lab shell {_EXAMPLE} citizen-db-donghai-1",
            f"govcloud lab shell {_EXAMPLE} donghai -- ping -c 1 10.250.0.1",
        ),
    ),
}
