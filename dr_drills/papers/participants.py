"""Names the organisations and departments that a drill involves."""

from collections.abc import Collection, Mapping

from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.model import Cloud
from topology.model.oversight import Party


def list_owning_departments(cloud: Cloud, names: Collection[str]) -> list[Text]:
    """Return the titles of the departments that own the named services and applications, in file order."""
    owners = {service.department for name, service in cloud.services.items() if name in names}
    owners |= {one.department for one in list_applications(cloud) if one.name in names}
    return [name_department(cloud, name) for name in cloud.departments if name in owners]


def name_department(cloud: Cloud, name: str) -> Text:
    current_name = str(cloud.current_names.translate_path(("departments", name))[1])
    return cloud.departments[name].title.to_text(current_name)


def list_party_titles(parties: Mapping[str, Party]) -> list[Text]:
    return [party.title.to_text(name) for name, party in parties.items()]
