"""The handbook's chapter on duties: which organisation supervises, operates and uses what."""

from collections.abc import Iterator

from dr_drills.papers.paper import BlankSpace, GridTable, PaperBlock, PaperCell, Subheading
from dr_drills.papers.participants import list_party_titles, name_department
from dr_drills.papers.wording import NOT_DECLARED, join_names
from govcloud.text import Text
from stacks.duties import role_for_duty
from topology.derived.applications import list_applications
from topology.model import Cloud, DutyName

_DUTIES: dict[DutyName, Text] = {
    "supervise": Text("Supervises the resources of all departments", "管：监督各部门的资源"),
    "operate": Text("Operates the servers of all departments", "运：运维各部门的服务器"),
    "use": Text("Uses the resources of its own department", "用：使用本部门的资源"),
}
_CONTACT = (Text("Contact and telephone", "联系人及电话"), 18)
_DUTY_COLUMNS = [
    (Text("Duty", "职责"), 34),
    (Text("Organisation", "单位"), 32),
    (Text("OpenStack role", "OpenStack 角色"), 16),
    _CONTACT,
]
_DEPARTMENT_COLUMNS = [
    (Text("Department", "部门"), 24),
    (Text("Applications and services", "应用和服务"), 38),
    (Text("Quota per site: vCPUs / RAM GiB / disk GiB", "各中心配额：vCPU / 内存 GiB / 存储 GiB"), 20),
    _CONTACT,
]


def list_duty_blocks(cloud: Cloud) -> Iterator[PaperBlock]:
    rows: list[list[PaperCell]] = [
        [text, party, join_names(role_for_duty(duty, site) for site in cloud.sites.values()), BlankSpace()]
        for duty, text in _DUTIES.items()
        for party in list_party_titles(getattr(cloud.duties, duty)) or [NOT_DECLARED]
    ]
    yield GridTable(_DUTY_COLUMNS, rows)
    owned: dict[str, list[Text]] = {name: [] for name in cloud.departments}
    for application in list_applications(cloud):
        owned[application.department].append(application.title)
    for name, service in cloud.declared_services.items():
        owned[service.department].append(service.title.to_text(name))
    rows = [
        [
            name_department(cloud, name),
            join_names(owned[name]),
            f"{one.quota.vcpus} / {one.quota.ram_gb} / {one.quota.disk_gb}",
            BlankSpace(),
        ]
        for name, one in cloud.departments.items()
    ]
    yield Subheading(Text("Departments", "使用部门"))
    yield GridTable(_DEPARTMENT_COLUMNS, rows or [[NOT_DECLARED]], frozenset({2}))
