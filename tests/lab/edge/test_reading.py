"""Reading from Neutron only what booted servers need."""

from lab.edge.reading import QUERY_BATCH_SIZE, SnapshotReader
from lab.edge.snapshot import NeutronSnapshot, tap_name
from tests.lab.edge.town import SERVER, read, small_site


def test_read_without_taps_makes_no_request() -> None:
    """Neutron is not queried when no server is booted."""
    neutron = small_site()

    assert read(neutron) == NeutronSnapshot()
    assert neutron.asked == 0


def test_read_finds_the_hosts_router_and_no_other_tenant() -> None:
    """The host's router and external network are read; the other tenant's are not."""
    neutron = small_site()
    picture = read(neutron, "h1")

    assert [port.id for port in picture.ports] == [neutron.id("h1")]
    assert set(picture.networks) == {neutron.id("tenant"), neutron.id("public")}
    assert [router.id for router in picture.routers] == [neutron.id("router")]
    assert [row.address for row in picture.floating] == ["10.97.1.9"]


def test_read_group_rule_finds_all_members_booted_or_not() -> None:
    """A rule for a group also covers members that are not booted."""
    neutron = small_site()

    assert read(neutron, "h1").members == {neutron.id("clients"): ("10.96.1.3", "10.96.1.4")}


def test_second_read_lists_ports_only_for_a_new_name() -> None:
    """The full port list is fetched only when an interface name is unknown."""
    neutron = small_site()
    reader = SnapshotReader(neutron.ask)
    taps = [tap_name(neutron.id("h1"))]
    reader.read(taps)
    before = neutron.asked
    reader.read(taps)
    known = neutron.asked - before
    reader.read([*taps, tap_name(neutron.id("h2"))])

    assert neutron.asked - before - known == known  # the list of all had the second name in it
    assert before == known + 1


def test_notified_port_is_read_without_listing_all() -> None:
    """Notifications name new ports, so booting a host does not list every port."""
    neutron = small_site()
    unknown, told = SnapshotReader(neutron.ask), SnapshotReader(neutron.ask)
    unknown.read([tap_name(neutron.id("h1"))])
    before = neutron.asked
    told.cache_ids([neutron.id("h1"), neutron.id("tenant")])
    found = told.read([tap_name(neutron.id("h1"))])

    assert [port.id for port in found.ports] == [neutron.id("h1")]
    assert neutron.asked - before == before - 1


def test_interface_without_a_port_is_left_out() -> None:
    """An interface whose port was deleted stays blocked."""
    neutron = small_site()

    assert [p.id for p in SnapshotReader(neutron.ask).read(["tap00000000-00", tap_name(neutron.id("h1"))]).ports] == [
        neutron.id("h1")
    ]


def test_read_finds_more_ports_than_fit_in_one_request() -> None:
    """Long queries are split into several requests."""
    neutron = small_site()
    names = [f"many{number}" for number in range(QUERY_BATCH_SIZE + 5)]
    for number, name in enumerate(names):
        neutron.port(name, "tenant", f"10.96.1.{number}", SERVER, name, "web")

    assert len(read(neutron, *names).ports) == len(names)


def test_only_relevant_ids_trigger_a_sync() -> None:
    """These are the host, its router, network and groups, and members of groups that its rules name."""
    neutron = small_site()
    concerns = read(neutron, "h1").list_watched_keys()

    assert {neutron.id(name) for name in ("h1", "router", "tenant", "web")} < concerns
    assert f"member:{neutron.id('clients')}" in concerns
    assert not {neutron.id(name) for name in ("idle", "elsewhere", "other")} & concerns
    assert f"member:{neutron.id('web')}" not in concerns
