"""The units that `status` and `recover` expect on the hosts of Quanzhou."""

from pathlib import Path

from inventories.components import Component
from inventories.derive import derive_inventory
from inventories.fleet import Fleet
from inventories.units import list_units
from tests.inventories.recorded import quanzhou


def test_pgbackrest_is_expected_only_where_the_backup_role_installs_it():
    """The role also runs on object store hosts that hold no repository, and does nothing there."""
    variables = derive_inventory(quanzhou(), Path("/cache/bundle")).variables
    fleet = Fleet.from_variables(variables)
    installed = {name for name, own in variables.items() if own.get("backup_server") or "backup_stanza" in own}

    assert installed < {host.name for host in fleet.running(Component.BACKUP)}
    assert {host.name for host in fleet.hosts if "pgbackrest.service" in list_units(host)} == installed
