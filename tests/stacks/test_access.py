"""Tests of what is read from clouds.yaml for a department's own account."""

from __future__ import annotations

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


def test_read_access_full_entry_is_read_without_its_secrets(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Address, region, certificate and interface are kept; the administrator's password is not."""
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


def test_read_access_unverified_entry_is_insecure(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """An entry that turns certificate checks off is obeyed for departments too."""
    write_clouds(tmp_path, monkeypatch, auth={"auth_url": "https://east.test/v3"}, verify=False)

    assert read_site_access("east").insecure is True


def test_read_access_unknown_entry_refused_by_name(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The message names the entry and how to add it."""
    write_clouds(tmp_path, monkeypatch, auth={"auth_url": "https://east.test/v3"})

    with pytest.raises(InputInvalid, match=r"clouds\.yaml has no usable entry west"):
        read_site_access("west")


def test_read_access_entry_without_an_address_refused_by_name(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The message names the key that is missing."""
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    (tmp_path / "clouds.yaml").write_text("clouds: {west: {auth: {username: a}}}", encoding="utf-8")

    with pytest.raises(InputInvalid, match=r"no usable entry west.*auth_url"):
        read_site_access("west")


def test_read_generations_of_what_has_one(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A cloud for good has none, nor has an entry that is not there."""
    write_clouds(tmp_path, monkeypatch, auth={"auth_url": "https://east.test/v3"}, **{GENERATION_KEY: "1f"})

    assert read_generations({"donghai": "east", "anxi": "west"}) == {"donghai": "1f", "anxi": ""}


def test_lab_and_stacks_mean_the_same_by_a_generation() -> None:
    """One writes it and the other reads it."""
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
    """However its address is written; an entry that is missing is told of elsewhere."""
    clouds_ = {name: {"auth": {"auth_url": url}, "region_name": name} for name, url in zip("ab", urls, strict=True)}
    (tmp_path / "clouds.yaml").write_text(yaml.safe_dump({"clouds": clouds_}))
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    entries = {"donghai": "a", "anxi": "b", "changle": "missing"}
    if not shared:
        refuse_shared_keystone(entries)
        return
    with pytest.raises(InputInvalid, match="one Keystone") as caught:
        refuse_shared_keystone(entries)
    assert caught.value.where == "donghai, anxi"
