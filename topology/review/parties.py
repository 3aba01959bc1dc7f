"""Review rules for separation of duties, and for names that collide with existing accounts or projects."""

from collections.abc import Iterator, Mapping

from govcloud.text import Text
from topology.diagnostics.rules import Problem
from topology.model import Cloud, DutyName, Party
from topology.review.context import ReviewContext, note_rule, warning_rule


def _split_names(names: str) -> frozenset[str]:
    return frozenset(names.split())


SYSTEM_ACCOUNTS = _split_names(
    "root daemon bin sys sync games man lp mail news uucp proxy www-data backup list irc nobody messagebus sshd "
    "polkitd tss ntp chrony "
    "debian postgres etcd haproxy pgbackrest patroni prometheus pdns syslog uuidd tcpdump "
    "adm tty disk kmem dialout fax console cdrom floppy tape sudo audio dip operator src shadow utmp video sasl "
    "plugdev staff users crontab docker nogroup ssl-cert input kvm render netdev sgx gov-operate gov-supervise"
)
"""The accounts and groups of Debian and its packages. An organisation's login on a host must not reuse one."""
OPENSTACK_PROJECTS = frozenset({"admin", "service", "services", "demo"})
"""The projects that OpenStack installers create."""
OPENSTACK_USERS = _split_names(
    "admin nova neutron glance cinder keystone placement heat swift barbican octavia designate magnum manila ironic "
    "trove aodh gnocchi ceilometer masakari horizon"
)


def is_reserved_account(cloud: Cloud, name: str) -> bool:
    """Return whether `name` belongs to a system, OpenStack or image account, so that no organisation may use it.

    Otherwise the existing account would gain the organisation's rights.
    """
    users = SYSTEM_ACCOUNTS | OPENSTACK_USERS | {image.user for image in cloud.images.values()}
    return name in users or name.startswith(("govcloud-", "systemd-"))


def _list_duties(context: ReviewContext) -> tuple[tuple[DutyName, Mapping[str, Party]], ...]:
    duties = context.cloud.duties
    return ("supervise", duties.supervise), ("operate", duties.operate), ("use", duties.use)


def _find_parties_with_two_duties(context: ReviewContext) -> Iterator[Problem]:
    first: dict[str, str] = {}
    for duty, parties in _list_duties(context):
        for name in parties:
            other = first.setdefault(name, duty)
            if other != duty:
                message = Text(f"{name} also holds the duty {other}", f"{name} 同时承担 {other} 职责")
                yield Problem(("duties", duty, name), message, _ONE_DUTY)


def _find_duplicate_organisations(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem if two organisations with different duties have the same title, and so are probably the same."""
    first: dict[str, tuple[str, str]] = {}
    for duty, parties in _list_duties(context):
        for name, party in parties.items():
            for title in filter(None, (party.title.zh, party.title.en)):
                other, other_name = first.setdefault(title.casefold(), (duty, name))
                if other != duty and other_name != name:
                    message = Text(
                        f"{name} has the same title, {title}, as {other_name}, which holds the duty {other}",
                        f"{name} 与承担 {other} 职责的 {other_name} 同名：{title}",
                    )
                    yield Problem(("duties", duty, name), message, _ONE_DUTY)
                    break


_ONE_DUTY = Text("give each organisation only one duty", "请让每个单位只承担一项职责")


def _find_reserved_party_names(context: ReviewContext) -> Iterator[Problem]:
    for duty, parties in _list_duties(context):
        for name in parties:
            if duty != "use" and is_reserved_account(context.cloud, name):
                message = Text(
                    f"{name} is a system or service account, so no account is created for this organisation",
                    f"主机和服务自身已有账户 {name}，因此不会为该单位创建账户",
                )
                yield Problem(("duties", duty, name), message, Text("use the organisation's name", "请使用单位的名称"))


def _find_reserved_project_names(context: ReviewContext) -> Iterator[Problem]:
    for name in context.cloud.departments:
        if name in OPENSTACK_PROJECTS:
            message = Text(f"OpenStack already has a project named {name}", f"OpenStack 自身已有项目 {name}")
            yield Problem(
                ("departments", name), message, Text("give the department another name", "请为该部门另取名称")
            )


def _find_unassigned_duties(context: ReviewContext) -> Iterator[Problem]:
    duties = dict(_list_duties(context))
    missing = [duty for duty, parties in duties.items() if not parties]
    if len(missing) < len(duties):
        for duty in missing:
            message = Text(f"no organisation is assigned the duty {duty}", f"没有单位承担 {duty} 职责")
            yield Problem(
                ("duties",), message, Text(f"add an organisation under duties.{duty}", f"请在 duties.{duty} 中写明单位")
            )


def _find_duplicate_titles(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem if exactly two sites or two departments have the same title, a likely copy-and-paste mistake.

    A title shared by three or more is assumed to be intended.
    """
    names_by_title: dict[tuple[str, str], list[str]] = {}
    for section, named in (("sites", context.cloud.sites), ("departments", context.cloud.departments)):
        for name, one in named.items():
            names_by_title.setdefault((section, one.title.zh or one.title.en or name), []).append(name)
    for (section, title), names in names_by_title.items():
        if len(names) == 2:
            message = Text(f"{names[0]} also has the title {title}", f"{names[0]} 也叫 {title}")
            fix = Text(
                "change one of the two titles; it was probably copied by mistake", "其中之一可能是复制后未改名，请修改"
            )
            yield Problem((section, names[1], "title"), message, fix)


PARTY_REVIEWS = (
    warning_rule(
        "T561",
        "Supervision, operation and use are held by separate organisations (管运用分离).",
        "管、运、用三方职责分离。",
        _find_parties_with_two_duties,
    ),
    warning_rule(
        "T562",
        "One organisation does not hold two duties under different names.",
        "同一单位使用两个名称，仍是身兼两职。",
        _find_duplicate_organisations,
    ),
    warning_rule(
        "T563",
        "A supervising or operating organisation gets a login on every host, so its name must not be a system account.",
        "承担监督或运维职责的单位会以其名称在每台主机上成为账户。",
        _find_reserved_party_names,
    ),
    warning_rule(
        "T565",
        "The duties supervise, operate and use are either all assigned or all omitted.",
        "管、运、用三方须全部写明，或全部省略。",
        _find_unassigned_duties,
    ),
    note_rule(
        "T566",
        "Sites and departments have distinct titles, because reports identify them by title.",
        "报告以名称区分各中心和部门，名称不应重复。",
        _find_duplicate_titles,
    ),
    warning_rule(
        "T564",
        "A department becomes an OpenStack project of the same name, so it must not be named after a built-in one.",
        "部门会成为同名项目，而 OpenStack 已有若干自用项目。",
        _find_reserved_project_names,
    ),
)
