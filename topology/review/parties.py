"""Duties apart, and names that would become accounts or projects which exist."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from govcloud.text import Text
from topology.diagnostics.check import Flaw
from topology.model import Cloud, DutyName, Party
from topology.review.context import Situation, doubt


def _names(words: str) -> frozenset[str]:
    return frozenset(words.split())


SYSTEM_ACCOUNTS = _names(
    "root daemon bin sys sync games man lp mail news uucp proxy www-data backup list irc nobody messagebus sshd "
    "polkitd tss ntp chrony "
    "debian postgres etcd haproxy pgbackrest patroni prometheus pdns syslog uuidd tcpdump "
    "adm tty disk kmem dialout fax voice cdrom floppy tape sudo audio dip operator src shadow utmp video sasl plugdev "
    "staff users crontab docker nogroup ssl-cert input kvm render netdev sgx gov-operate gov-supervise"
)
"""Accounts and groups of Debian and of what hosts install; a party becomes an account on every host."""
OPENSTACK_PROJECTS = frozenset({"admin", "service", "services", "demo"})
"""What installers of OpenStack make for themselves."""
OPENSTACK_USERS = _names(
    "admin nova neutron glance cinder keystone placement heat swift barbican octavia designate magnum manila ironic "
    "trove aodh gnocchi ceilometer masakari horizon"
)


def is_taken(cloud: Cloud, name: str) -> bool:
    """Tell whether a party gets no account on hosts: a service or an image's user would come by its rights."""
    users = SYSTEM_ACCOUNTS | OPENSTACK_USERS | {image.user for image in cloud.images.values()}
    return name in users or name.startswith(("govcloud-", "systemd-"))


def _duties(situation: Situation) -> tuple[tuple[DutyName, Mapping[str, Party]], ...]:
    duties = situation.cloud.duties
    return ("supervise", duties.supervise), ("operate", duties.operate), ("use", duties.use)


def _two_duties(situation: Situation) -> Iterator[Flaw]:
    first: dict[str, str] = {}
    for duty, parties in _duties(situation):
        for name in parties:
            other = first.setdefault(name, duty)
            if other != duty:
                message = Text(f"{name} holds the duty {other} as well", f"{name} 同时承担 {other} 职责")
                yield Flaw(("duties", duty, name), message, _ONE_DUTY)


def _same_body(situation: Situation) -> Iterator[Flaw]:
    """Yield parties of different names and duties that have one title: the same body twice."""
    first: dict[str, tuple[str, str]] = {}
    for duty, parties in _duties(situation):
        for name, party in parties.items():
            for title in filter(None, (party.title.zh, party.title.en)):
                other, theirs = first.setdefault(title.casefold(), (duty, name))
                if other != duty and theirs != name:
                    message = Text(
                        f"{name} is called {title}, like {theirs}, which has the duty {other}",
                        f"{name} 与承担 {other} 职责的 {theirs} 同名：{title}",
                    )
                    yield Flaw(("duties", duty, name), message, _ONE_DUTY)
                    break


_ONE_DUTY = Text("let each body hold one duty", "请让每个单位只承担一项职责")


def _accounts(situation: Situation) -> Iterator[Flaw]:
    for duty, parties in _duties(situation):
        for name in parties:
            if duty != "use" and is_taken(situation.cloud, name):
                message = Text(
                    f"hosts and services have an account {name} of their own, so the party gets none",
                    f"主机和服务自身已有账户 {name}，因此不会为该单位创建账户",
                )
                yield Flaw(("duties", duty, name), message, Text("name the organisation", "请使用单位的名称"))


def _projects(situation: Situation) -> Iterator[Flaw]:
    for name in situation.cloud.departments:
        if name in OPENSTACK_PROJECTS:
            message = Text(f"OpenStack has a project {name} of its own", f"OpenStack 自身已有项目 {name}")
            yield Flaw(("departments", name), message, Text("give the department another name", "请为该部门另取名称"))


def _no_holder(situation: Situation) -> Iterator[Flaw]:
    duties = dict(_duties(situation))
    missing = [duty for duty, parties in duties.items() if not parties]
    if len(missing) < len(duties):
        for duty in missing:
            message = Text(f"nobody holds the duty {duty}", f"没有单位承担 {duty} 职责")
            yield Flaw(
                ("duties",), message, Text(f"name who does under duties.{duty}", f"请在 duties.{duty} 中写明单位")
            )


def _same_titles(situation: Situation) -> Iterator[Flaw]:
    """Yield departments and sites that share a title with one other; a title that many have is meant."""
    held: dict[tuple[str, str], list[str]] = {}
    for section, named in (("sites", situation.cloud.sites), ("departments", situation.cloud.departments)):
        for name, one in named.items():
            held.setdefault((section, one.title.zh or one.title.en or name), []).append(name)
    for (section, title), names in held.items():
        if len(names) == 2:
            message = Text(f"{names[0]} is called {title} as well", f"{names[0]} 也叫 {title}")
            fix = Text("one of the two was copied and not renamed", "其中之一可能是复制后未改名")
            yield Flaw((section, names[1], "title"), message, fix)


PARTY_REVIEWS = (
    doubt(
        "T561",
        "Who supervises does not operate, and who operates is not his own customer (管运用分离).",
        "管、运、用三方职责分离。",
        _two_duties,
    ),
    doubt(
        "T562", "One body under two names still holds two duties.", "同一单位使用两个名称，仍是身兼两职。", _same_body
    ),
    doubt(
        "T563",
        "A party that supervises or operates becomes an account on every host, by its name.",
        "承担监督或运维职责的单位会以其名称在每台主机上成为账户。",
        _accounts,
    ),
    doubt(
        "T565",
        "Who supervises, who operates and who uses is said of all three, or of none.",
        "管、运、用三方须全部写明，或全部省略。",
        _no_holder,
    ),
    doubt("T566", "Reports call sites and departments by their titles.", "报告以名称称呼各中心和部门。", _same_titles),
    doubt(
        "T564",
        "A department becomes a project of its name, and OpenStack has some already.",
        "部门会成为同名项目，而 OpenStack 已有若干自用项目。",
        _projects,
    ),
)
