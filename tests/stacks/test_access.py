"""Tests of what is read from clouds.yaml for a department's own account."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from govcloud.errors import InputInvalid
from lab import clouds
from stacks.access import GENERATION_KEY, SiteAccess, read_generations, read_site_access, refuse_shared_keystone


def write_clouds(folder: Path, monkeypatch: pytest.MonkeyPatch, **entry: Any) -> None:
    path = folder / "clouds.yaml"
    path.write_text(yaml.safe_dump({"clouds": {"east": entry}}), encoding="utf-8")
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(path))


def test_site_access_is_read_without_secrets(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """URL, region, CA and interface are kept, and the administrator's password is not."""
    write_clouds(
        tmp_path,
        monkeypatch,
        auth={"auth_url": "https://east.test/v3", "username": "admin", "password": "hidden"},
        region_name="r1",
        cacert="/etc/east.pem",
        interface="internal",
    )

    access = read_site_access("east")

    assert access == SiteAccess("https://east.test/v3", "r1", "/etc/east.pem", None, "internal")
    assert "hidden" not in repr(access)


def test_unverified_entry_is_insecure(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Disabling certificate verification also applies to department accounts."""
    write_clouds(tmp_path, monkeypatch, auth={"auth_url": "https://east.test/v3"}, verify=False)

    assert read_site_access("east").insecure is True


def test_unknown_entry_is_refused_by_name(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The error names the entry."""
    write_clouds(tmp_path, monkeypatch, auth={"auth_url": "https://east.test/v3"})

    with pytest.raises(InputInvalid, match="west") as caught:
        read_site_access("west")
    assert caught.value.code == "clouds-entry-unusable"


def test_entry_without_auth_url_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The error names the missing key."""
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    (tmp_path / "clouds.yaml").write_text("clouds: {west: {auth: {username: a}}}", encoding="utf-8")

    with pytest.raises(InputInvalid, match=r"west.*auth_url") as caught:
        read_site_access("west")
    assert caught.value.code == "clouds-entry-unusable"


def test_generation_is_read_per_site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A site whose entry does not exist has no generation."""
    write_clouds(tmp_path, monkeypatch, auth={"auth_url": "https://east.test/v3"}, **{GENERATION_KEY: "1f"})

    assert read_generations({"donghai": "east", "anxi": "west"}) == {"donghai": "1f", "anxi": ""}


def test_lab_and_stacks_use_the_same_generation_key() -> None:
    """The lab writes the key, and the stacks read it."""
    assert clouds.GENERATION_KEY == GENERATION_KEY


SHARED = [
    ("https://east.test/v3", "https://EAST.test:443/"),
    ("http://east.test:5000/v3", "http://east.test:5000/v3/"),
    ("http://east.test/identity/v3", "http://east.test/identity"),
]
APART = [
    ("http://east.test:5000/v3", "http://east.test:5001/v3"),
    ("http://east.test/identity", "http://east.test/other"),
    ("http://east.test:5000/v3", "http://west.test:5000/v3"),
]


@pytest.mark.parametrize(("urls", "shared"), [*((u, True) for u in SHARED), *((u, False) for u in APART)])
def test_regions_of_one_keystone_are_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, urls: tuple[str, str], *, shared: bool
) -> None:
    """URLs are normalized before they are compared, and a missing entry is ignored."""
    clouds_ = {name: {"auth": {"auth_url": url}, "region_name": name} for name, url in zip("ab", urls, strict=True)}
    (tmp_path / "clouds.yaml").write_text(yaml.safe_dump({"clouds": clouds_}))
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    entries = {"donghai": "a", "anxi": "b", "changle": "missing"}
    if not shared:
        refuse_shared_keystone(entries)
        return
    with pytest.raises(InputInvalid) as caught:
        refuse_shared_keystone(entries)
    assert caught.value.code == "keystone-shared"
    assert caught.value.where == "donghai, anxi"
