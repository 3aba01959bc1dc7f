"""What a restore, a load or a migration works on: a database service or an application of a deployed cloud."""

import shlex
from dataclasses import dataclass, replace

from govcloud.errors import WrongUsage
from govcloud.text import MAX_CHOICES, Text, abbreviate_names
from inventories.access_export import CONFIG as SSH_CONFIG
from playbooks.controller.connections import HostConnections
from playbooks.controller.deployed_cloud import DeployedCloud, NoteCallback
from topology.derived.applications import find_application
from topology.derived.service_kind import list_databases
from topology.model import Cloud


@dataclass(frozen=True)
class RestoreService:
    """A database service or an application. `repository` is the backups' host or site that the user chose, if any."""

    deployed: DeployedCloud
    name: str
    repository: str = ""
    is_application: bool = False

    @property
    def cloud(self) -> Cloud:
        return self.deployed.cloud

    @property
    def hosts(self) -> HostConnections:
        return self.deployed.hosts

    @property
    def note(self) -> NoteCallback:
        return self.deployed.note

    @property
    def kind(self) -> str:
        """The kind of this database service. An application has none."""
        return self.cloud.services[self.name].kind

    def select_database(self, name: str) -> RestoreService:
        return replace(self, name=name, is_application=False)

    def format_login_command(self, host: str, *argv: str) -> str:
        """Return the command with which an operator runs an interactive program as root, in the recovery directory.

        It cannot use this process's keys, because they are removed when the process exits.
        """
        words = self.deployed.inventory.ssh_targets[host].add_sudo(*argv)
        # The local shell and the host's shell each remove one level of quotes.
        return shlex.join(["ssh", "-F", str(SSH_CONFIG), "-t", host, *map(shlex.quote, words)])


def select_service(deployed: DeployedCloud, name: str, repository: str = "") -> RestoreService:
    """Return the named database service, or by default the only one. Raises WrongUsage."""
    names = list(list_databases(deployed.cloud))
    name = name or (names[0] if len(names) == 1 else "")
    if name not in names:
        raise build_choice_error("--service", names)
    return RestoreService(deployed, name, repository)


def select_application(deployed: DeployedCloud, name: str, repository: str = "") -> RestoreService:
    """Return an application under its current name."""
    application = find_application(deployed.cloud, name)
    return RestoreService(deployed, application.current_name if application else name, repository, is_application=True)


def build_choice_error(option: str, names: list[str]) -> WrongUsage:
    listed = abbreviate_names(names or ["-"], MAX_CHOICES)
    return WrongUsage(
        Text(f"specify one of: {listed.en}", f"请指定其中之一：{listed.zh}"),
        code="option-choice-required",
        where=option,
    )
