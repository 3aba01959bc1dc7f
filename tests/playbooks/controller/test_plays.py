"""Plays are read from the playbooks themselves."""

import json
from pathlib import Path

import pytest

from inventories.settings.kinds import KIND_SETTINGS
from playbooks.controller import plays as plays_module
from playbooks.controller.plays import groups_by_host, read_plays
from topology.kind_names import SERVICE_KIND_NAMES


@pytest.fixture
def books(tmp_path: Path) -> Path:
    """Return a site of two plays, the second with a role that needs another."""
    (tmp_path / "site.yml").write_text(
        "- ansible.builtin.import_playbook: base.yml\n- import_playbook: db.yml\n- import_playbook: later.yml\n"
    )
    (tmp_path / "base.yml").write_text("- name: Base\n  hosts: all\n  roles: [base]\n")
    (tmp_path / "db.yml").write_text("- name: Database\n  hosts: runs_db:runs_etcd\n  roles: [{role: db}]\n")
    for role, meta in (("base", ""), ("db", "dependencies: [store]\n"), ("store", "")):
        (tmp_path / "roles" / role / "meta").mkdir(parents=True)
        (tmp_path / "roles" / role / "meta" / "main.yml").write_text(meta or "dependencies: []\n")
    return tmp_path


@pytest.fixture(autouse=True)
def forget() -> None:
    """Clear the cache of folder digests."""
    plays_module._folder_digest.cache_clear()


def digests(books: Path) -> dict[str, str]:
    plays_module._folder_digest.cache_clear()
    return {play.name: play.digest for play in read_plays(books / "site.yml")}


def test_read_plays_follows_the_site_in_its_order(books: Path) -> None:
    """A file that is not there is left out."""
    plays = read_plays(books / "site.yml")

    assert [(play.name, play.file.name, play.groups) for play in plays] == [
        ("Base", "base.yml", ("all",)),
        ("Database", "db.yml", ("runs_db", "runs_etcd")),
    ]


def test_play_written_in_the_site_is_run_without_the_others(books: Path) -> None:
    """It needs no file of its own, and adding it reconfigures no other host."""
    before, site = digests(books), books / "site.yml"
    site.write_text(site.read_text() + "- {name: Store, hosts: runs_store, roles: [store]}\n")
    last = read_plays(site)[-1]

    assert json.loads(str(last.source)) == {"name": "Store", "hosts": "runs_store", "roles": ["store"]}
    assert digests(books) == before | {"Store": last.digest}


def test_play_concerns_hosts_of_its_groups(books: Path) -> None:
    """The pattern `all` matches every host."""
    base, database = read_plays(books / "site.yml")

    assert base.targets(())
    assert database.targets(("site_east", "runs_etcd"))
    assert not database.targets(("site_east",))


@pytest.mark.parametrize(
    ("changed", "names"),
    [("roles/db/tasks.yml", {"Database"}), ("roles/store/x", {"Database"}), ("roles/base/x", {"Base"})],
)
def test_digest_changes_with_the_files_of_the_roles_of_that_play(books: Path, changed: str, names: set[str]) -> None:
    """A role's own files and those of roles it needs; other plays keep theirs."""
    before = digests(books)
    (books / changed).write_text("new")
    after = digests(books)

    assert {name for name in before if before[name] != after[name]} == names


def test_digest_changes_with_what_all_roles_share(books: Path) -> None:
    """Files beside the plays belong to every play."""
    before = digests(books)
    (books / "host").mkdir()
    (books / "host" / "put.py").write_text("new")

    assert not set(before.items()) & set(digests(books).items())


@pytest.mark.parametrize("named", ["program", "program/main.py"])
def test_digest_changes_with_files_that_a_role_installs_from_elsewhere(books: Path, named: str) -> None:
    """Otherwise `deploy` would skip the hosts that need a new version of the demo application."""
    for folder in ("program", "roles/store/vars"):
        (books / folder).mkdir()
    (books / "roles/store/vars/main.yml").write_text(f"source: \"{{{{ role_path ~ '/../../{named}' }}}}\"\n")
    (books / "program/main.py").write_text("old")
    before = digests(books)
    (books / "program/main.py").write_text("new")

    assert {name for name, digest in digests(books).items() if digest != before[name]} == {"Database"}


def test_pattern_beyond_a_list_of_groups_counts_as_all(books: Path) -> None:
    """With a pattern that cannot be evaluated, hosts are configured rather than skipped."""
    (books / "db.yml").write_text("- name: Database\n  hosts: runs_*:!site_far\n")

    assert read_plays(books / "site.yml")[1].groups == ("all",)


def test_read_plays_of_the_shipped_site_knows_every_role_it_names() -> None:
    """The plays of the product have a name each, and groups the inventory gives."""
    plays = read_plays()

    assert len({play.name for play in plays}) == len(plays)
    roles = {role for kind in SERVICE_KIND_NAMES for role in KIND_SETTINGS[kind].ROLES}
    assert {group for play in plays for group in play.groups} == {
        "all",
        "runs_disk",
        "runs_failover",
        "runs_telemetry",
        *(f"runs_{role}" for role in roles),
    }


def test_groups_are_inverted_to_groups_per_host() -> None:
    """The hosts of each group become the groups of each host."""
    assert groups_by_host({"a": ["x", "y"], "b": ["x"]}) == {"x": ("a", "b"), "y": ("a",)}
