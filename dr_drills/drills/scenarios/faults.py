"""The faults that a drill can inject: their exact effect, their possible targets, and how each is healed."""

from dataclasses import dataclass
from typing import Literal, Protocol

from dr_drills.faults.active_fault import ActiveFault
from govcloud.text import Text

FaultTargetKind = Literal["site", "link", "carrier", "feed", "host"]


class FaultInjector(Protocol):
    """Injects faults and undoes (heals) them. Each call is idempotent and raises a GovcloudError on failure."""

    def inject(self, fault: str, kind: str, name: str) -> None: ...

    def heal(self, fault: str, kind: str, name: str) -> None: ...

    def in_force(self) -> set[ActiveFault]:
        """Return every injected fault that is still active, including faults that other drills injected."""


@dataclass(frozen=True)
class FaultSpec:
    """One kind of fault: the target kinds it applies to, its effect (`meaning`) and how it is undone (`healing`)."""

    id: str
    kinds: tuple[FaultTargetKind, ...]
    meaning: Text
    healing: Text


_NETWORK_TARGETS: tuple[FaultTargetKind, ...] = ("site", "link", "carrier")
FAULTS: tuple[FaultSpec, ...] = (
    FaultSpec(
        "cut",
        (*_NETWORK_TARGETS, "host"),
        Text(
            "all traffic in and out is silently dropped; traffic inside the target is not affected",
            "进出均不通且双方无任何提示；内部照常运行",
        ),
        Text("connectivity is restored", "恢复连通"),
    ),
    FaultSpec(
        "slow-50ms",
        _NETWORK_TARGETS,
        Text("every packet is delayed by 50 ms in each direction", "每个报文单程增加 50 毫秒"),
        Text("the link's declared latency is restored", "恢复线路声明的时延"),
    ),
    FaultSpec(
        "lossy-2pct",
        _NETWORK_TARGETS,
        Text("2 % of packets are dropped at random in each direction", "单程随机丢失 2% 的报文"),
        Text("the injected packet loss is removed", "不再人为丢包"),
    ),
    FaultSpec(
        "power",
        ("site", "feed", "host"),
        Text(
            "sudden power loss: every process is killed, with no clean shutdown and no flush to disk; on production"
            " the hosts are cut off and their services killed, while their kernels and OpenStack keep running",
            "立即断电：所有进程被强制终止，没有正常关机，也没有有序落盘；"
            "在生产环境中是切断主机网络并强制终止其服务，内核和 OpenStack 照常运行",
        ),
        Text(
            "power is restored, and everything that was running is started again",
            "恢复供电，并重新启动断电前运行的一切",
        ),
    ),
    FaultSpec(
        "freeze",
        ("host",),
        Text(
            "every process on the host is suspended with its connections open; the clock keeps running; on production"
            " the services are suspended and SSH is blocked",
            "主机的所有进程被挂起并保留连接；时钟照常运行；在生产环境中是挂起各项服务并阻断 SSH",
        ),
        Text("the processes are resumed", "进程恢复运行"),
    ),
    FaultSpec(
        "crash-database",
        ("host",),
        Text(
            "the database's processes are killed once with SIGKILL; systemd may restart them",
            "对数据库的进程发送一次 SIGKILL；systemd 可自行重启",
        ),
        Text("the database is started if it is not running", "数据库未运行则启动"),
    ),
    FaultSpec(
        "stop-database",
        ("host",),
        Text("the database is shut down cleanly and stays stopped", "数据库正常停止并保持停止"),
        Text("the database is started", "启动数据库"),
    ),
    FaultSpec(
        "stop-service",
        ("host",),
        Text("the service on the host is shut down cleanly and stays stopped", "主机上的服务正常停止并保持停止"),
        Text("the service is started", "启动服务"),
    ),
    FaultSpec(
        "freeze-service",
        ("host",),
        Text(
            "the processes of the service on the host are suspended with their connections open; systemd's watchdog"
            " may restart them",
            "主机上服务的进程被挂起并保留连接；systemd 的看门狗可自行重启",
        ),
        Text("the processes are resumed", "进程恢复运行"),
    ),
    FaultSpec(
        "stop-server",
        ("host",),
        Text(
            "the server is shut down cleanly; this fault does not expire, so the server stays off until it is healed",
            "云服务器正常关机；该故障不会自行失效，撤除之前云服务器保持关机",
        ),
        Text("the server is started through Nova", "经 Nova 启动云服务器"),
    ),
    FaultSpec(
        "disk-full",
        ("host",),
        Text(
            "a filler file uses up all free space on the database's disk",
            "数据库磁盘没有任何空余：演练文件占用了全部剩余空间",
        ),
        Text(
            "the filler file is deleted, and the database is started if it is not running",
            "删除该文件，数据库未运行则启动",
        ),
    ),
    FaultSpec(
        "disk-stall",
        ("host",),
        Text(
            "every write to the host's data volume blocks, while reads and the network keep working; on a lab host"
            " without a volume, the root disk stalls",
            "对主机数据卷的所有写入均被阻塞，读取和网络照常；实验环境中没有数据卷的主机则是根磁盘停滞",
        ),
        Text("the blocked writes complete", "被阻塞的写入继续完成"),
    ),
    FaultSpec(
        "disk-fail",
        ("host",),
        Text(
            "every access to the host's data volume fails with an I/O error; on a host without a volume, the root"
            " disk fails",
            "对主机数据卷的所有访问均返回 I/O 错误；没有数据卷的主机则是根磁盘故障",
        ),
        Text("the host is power-cycled, which mounts the disk again", "主机断电重启，重新挂载磁盘"),
    ),
    FaultSpec(
        "drop-inbound",
        ("host",),
        Text(
            "all packets to the host are dropped; its own packets arrive", "发往主机的报文全部丢失；主机发出的报文照常"
        ),
        Text("connectivity is restored", "恢复连通"),
    ),
    FaultSpec(
        "drop-outbound",
        ("host",),
        Text("all packets from the host are dropped; it still receives", "主机发出的报文全部丢失；主机照常接收"),
        Text("connectivity is restored", "恢复连通"),
    ),
    FaultSpec(
        "clock-step",
        ("host",),
        Text(
            "PostgreSQL and Patroni are killed and restarted with their clock one hour ahead; other processes on the"
            " host keep the correct time",
            "PostgreSQL 和 Patroni 被强制终止，重启后其时钟快一小时；主机上其他进程的时间不变",
        ),
        Text(
            "PostgreSQL and Patroni are killed and restarted with the correct time", "再次强制终止，重启后恢复正确时间"
        ),
    ),
    FaultSpec(
        "api-outage",
        ("site",),
        Text(
            "the site's OpenStack API stops responding; its hosts and links are not affected",
            "该数据中心的 OpenStack 不再应答；主机与线路不受影响",
        ),
        Text("the OpenStack API responds again", "OpenStack 恢复应答"),
    ),
)
FAULTS_BY_ID = {spec.id: spec for spec in FAULTS}
