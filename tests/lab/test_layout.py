"""The directories and name prefix of a lab."""

from pathlib import Path

from lab.layout import resolve_layout


def test_layout_defaults_to_system_directories() -> None:
    """Without environment variables, the lab uses the system directories."""
    place = resolve_layout("city", {"HOME": "/home/u"})

    assert place.root == Path("/var/lib/govcloud/lab/city")
    assert place.cache == Path("/var/cache/govcloud")
    assert place.clouds_yaml == Path("/home/u/.config/openstack/clouds.yaml")


def test_environment_variables_override_the_layout() -> None:
    """The root, the cache and clouds.yaml each follow their variable."""
    environ = {"GOVCLOUD_LAB_ROOT": "/a", "GOVCLOUD_CACHE": "/b", "OS_CLIENT_CONFIG_FILE": "/c/clouds.yaml"}
    place = resolve_layout("city", environ)

    assert (place.root, place.cache, place.clouds_yaml) == (Path("/a/city"), Path("/b"), Path("/c/clouds.yaml"))


def test_name_prefix_never_matches_another_lab() -> None:
    """Taking down `a` must not touch `a-b`."""
    assert not resolve_layout("a-b", {}).name_prefix.startswith(resolve_layout("a", {}).name_prefix)
