"""The names that topology.load, topology.model and topology.validate offered in the first release still exist.

The lists were taken from that release; never remove an entry. They omit what the modules imported only for their own
use (library names and internal helpers that no public function accepts or returns), and four aliases of value types
and constants that no manual showed.
"""

import inspect
from types import ModuleType

import pytest

from topology import load, model, validate
from topology.language import positions

MODULE_NAMES = {
    load: "Cloud Finding Places Reading Severity TopologyInvalid cloud_of load_cloud read",
    model: (
        "Accepted AcceptedDrift Access Address Application Capacity Cloud CloudEntry CommandLine "
        "Count DEFAULT Day Department Drill Duration Duties DutyName External "
        "FlavorSize Image Limits Link Location Login Name Network Opening "
        "Party Port Positive PowerOff PublicKey Quota RELEASES RoleName Rules Service ServiceKind "
        "Site SiteRole Size Strict Suite Supervisor Template Tier TimeServer TimeZone Titles Webhook "
        "Zone"
    ),
    validate: "Acceptance Checked Finding Place Severity Text TopologyInvalid read validate",
}
CLASS_ATTRIBUTES = {
    load.Places: "data file key marks value",
    load.Reading: "cloud digest files findings places",
    model.Accepted: "at finding reason until",
    model.AcceptedDrift: "id reason until",
    model.Access: "floating jump management",
    model.Application: "count dr_count template tier title",
    model.Capacity: "disk_tb ram_gb vcpus",
    model.Cloud: (
        "accepted accepted_drift cloud departments drills duties images links management "
        "management_at name of_kind ranges_of release_of releases rules servers_of services sites "
        "sites_of templates tiers time_zone title zones"
    ),
    model.Department: "applications quota sites title",
    model.Drill: "carrier level scenario schedule service site window",
    model.Duties: "operate supervise use",
    model.External: "cidr gateway network physical_network pool segment type",
    model.FlavorSize: "disk_gb ram_gb vcpus",
    model.Image: "disk_format file min_disk_gb min_ram_mb path_in release user",
    model.Limits: "api boot",
    model.Link: "bandwidth_mbps between carrier duct kind latency_ms transit",
    model.Location: "latitude longitude",
    model.Opening: "port protocol source",
    model.Party: "title",
    model.PowerOff: "command limit query",
    model.Quota: "disk_gb floating_addresses networks ram_gb security_group_rules servers vcpus volumes",
    model.Rules: "max_primaries min_active_sites",
    model.Service: ("department flavor image kind openings placement sync tier title ttl uses volume_gb webhook zone"),
    model.Site: (
        "access availability_zone capacity city external images limits location openstack power "
        "power_off role roles time_servers title"
    ),
    model.SiteRole: "ACTIVE DR",
    model.Supervisor: "evidence keys title",
    model.Template: "count dr_count flavor floating image openings title volume_gb zone",
    model.Tier: "backup_days backup_km full_backup gbt20988 rpo rto strict",
    model.Titles: "en say zh",
    model.Zone: "addresses cidr kind subnet_prefix title",
    positions.Mark: "column file key key_column key_line line value",
    validate.Acceptance: "by finding",
    validate.Checked: "accepted failed findings no remarks strict topologies unseen",
    validate.Finding: "document fix id message path place say severity",
    validate.Place: "column file line",
    validate.Severity: "ERROR NOTE WARNING",
    validate.Text: "en say zh",
    validate.TopologyInvalid: "exit_code say",
}
PARAMETERS = {
    load.cloud_of: "reading",
    load.load_cloud: "path",
    load.read: "path",
    validate.validate: "paths strict today",
    model.Cloud.management_at: "self site",
    model.Cloud.of_kind: "self kind",
    model.Cloud.ranges_of: "self zone",
    model.Cloud.release_of: "self service",
    model.Cloud.servers_of: "self application site",
    model.Cloud.sites_of: "self department",
    validate.Finding.say: "self lang",
    model.Image.path_in: "self folder",
    load.Places.key: "self path",
    load.Places.value: "self path",
    validate.Text.say: "self lang",
    model.Titles.say: "self lang default",
    validate.TopologyInvalid.say: "self lang",
}


@pytest.mark.parametrize("module", MODULE_NAMES, ids=lambda module: module.__name__)
def test_released_names_can_still_be_imported(module: ModuleType) -> None:
    """Each name is also exported by `import *`."""
    exported = set(getattr(module, "__all__", vars(module))) & set(vars(module))

    assert set(MODULE_NAMES[module].split()) - exported == set()


@pytest.mark.parametrize("cls", CLASS_ATTRIBUTES, ids=lambda cls: cls.__name__)
def test_released_classes_keep_their_attributes(cls: type) -> None:
    """Fields, properties, methods and enum members all count."""
    fields = {name for base in cls.__mro__ for name in inspect.get_annotations(base)}

    assert set(CLASS_ATTRIBUTES[cls].split()) - fields - set(dir(cls)) == set()


@pytest.mark.parametrize("function", PARAMETERS, ids=lambda function: function.__qualname__)
def test_released_functions_keep_their_parameters(function) -> None:
    """Callers may pass arguments by position or by keyword."""
    released = PARAMETERS[function].split()

    assert list(inspect.signature(function).parameters)[: len(released)] == released


def test_invalid_topology_error_keeps_its_instance_attributes() -> None:
    """Attributes that the constructor sets are not visible on the class."""
    assert {"findings", "what", "where", "fix"} <= set(dir(load.TopologyInvalid([])))
