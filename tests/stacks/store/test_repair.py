"""Tests of backends that are empty, replaced, restored or moved, and of the operator's ways forward."""

import json
import shutil
from pathlib import Path

import pytest

import cli
from commands.registration import run_cli
from govcloud.errors import GateRefused
from stacks.rollout.options import RunOptions
from stacks.store import version
from tests.stacks.city import FakeCloud, FakeTerminal, backends, write_city
from tests.stacks.commands import preview
from tests.stacks.store.operators import CLOUD, Operator, format_address, read_tree

pytestmark = pytest.mark.usefixtures("fast_backend")


@pytest.fixture
def share(tmp_path: Path) -> Path:
    """Return a link to the folder `disk`. Pointing it elsewhere stands for mounting something else."""
    mount(tmp_path / "shared", "disk")
    return tmp_path / "shared"


@pytest.fixture
def li(tmp_path: Path, share: Path) -> Operator:
    return Operator(tmp_path / "li", {}).using(share)


@pytest.fixture
def wang(tmp_path: Path, share: Path) -> Operator:
    return Operator(tmp_path / "wang", {}).using(share)


def mount(share: Path, name: str) -> Path:
    share.with_name(name).mkdir(exist_ok=True)
    share.unlink(missing_ok=True)
    share.symlink_to(name)
    return share.with_name(name)


def back_up(share: Path) -> None:
    shutil.copytree(share, share.with_name("backup"))


def code_of(output: str) -> str:
    return output.partition(":")[0]


def test_plan_on_an_unmounted_share_is_refused(li: Operator, wang: Operator, share: Path, tmp_path: Path) -> None:
    """Nothing is written to the mount point, and a colleague's later file reaches both machines."""
    city, sites = write_city(tmp_path, {"health": 4}), FakeCloud()

    def plan(operator: Operator) -> str:
        return operator.run(lambda *_: preview(city, RunOptions(), FakeTerminal(), backends(sites)))

    assert [plan(li), plan(wang)] == ["", ""]
    mount_point = mount(share, "mount-point")
    assert [code_of(plan(li)) for _ in range(3)] == ["backend-state-missing"] * 3
    mount(share, "disk")
    (wang.folder / "notes").write_text("of Wang")

    assert [plan(wang), plan(li), plan(wang)] == ["", "", ""]
    assert (li.folder / "notes").read_text() == (wang.folder / "notes").read_text() == "of Wang"
    assert list(mount_point.iterdir()) == []


def test_share_unmounted_during_a_command_receives_nothing(li: Operator, wang: Operator, share: Path) -> None:
    """The command warns, and the next one uploads its changes."""
    output: list[str] = []
    with li.holding(output):
        mount_point = mount(share, "mount-point")
        li.path("east").write_text("one")
    mount(share, "disk")

    assert [li.work(), wang.work()] == ["", ""]
    assert len(output) == 1
    assert (wang.states(), read_tree(mount_point)) == ({"east": "one"}, {})


def test_lost_backend_is_rebuilt_with_its_identity(li: Operator, wang: Operator, share: Path) -> None:
    """After one operator's `state sync`, a colleague who was behind continues without doing anything."""
    wang.work(west="one")
    li.work(east="two")
    mount(share, "new-disk")

    assert code_of(wang.work()) == "backend-state-missing"
    assert [li.sync(), wang.work()] == ["", ""]
    assert wang.states() == {"west": "one", "east": "two"}


def test_restored_backend_is_refused_until_it_is_synced(li: Operator, wang: Operator, share: Path) -> None:
    """Changes and deletions since the backup are uploaded again."""
    li.work(east="one", west="one")
    back_up(share)
    li.path("west").unlink()
    li.work(east="two")
    mount(share, "backup")

    assert [code_of(li.work(east="three")), code_of(li.plan())] == ["backend-rolled-back"] * 2
    assert [li.sync(), wang.work()] == ["", ""]
    assert li.states() == wang.states() == {"east": "two"}


def test_restored_backend_with_a_higher_counter_is_merged(li: Operator, wang: Operator, share: Path) -> None:
    """A colleague who knew nothing newer has worked on the restored backend. Both sides' changes survive."""
    li.work(east="one", west="one")
    back_up(share)
    li.work(east="of Li", north="of Li")
    mount(share, "backup")
    assert {wang.work(west=f"of Wang {count}") for count in range(3)} == {""}

    assert code_of(li.work()) == "backend-diverged"
    assert [li.sync(), wang.work()] == ["", ""]
    assert li.states() == wang.states() == {"east": "of Li", "north": "of Li", "west": "of Wang 2"}


@pytest.mark.parametrize(("prefer", "kept", "saved"), [("local", "of Li", "of Wang"), ("backend", "of Wang", "of Li")])
def test_conflicting_forks_need_a_choice(
    prefer: str, kept: str, saved: str, li: Operator, wang: Operator, share: Path
) -> None:
    """Without a choice nothing changes. With one, the other side's file is saved."""
    li.work(east="one")
    back_up(share)
    li.work(east="of Li")
    backend = mount(share, "backup")
    wang.work(east="of Wang")
    before = read_tree(backend)

    assert code_of(li.sync()) == "backend-merge-conflict"
    assert (read_tree(backend), li.state("east")) == (before, "of Li")
    assert [li.sync(prefer), wang.work()] == ["", ""]
    assert (li.state("east"), wang.state("east"), li.backups()) == (kept, kept, [saved])


def test_different_backend_is_never_merged_but_can_be_adopted(li: Operator, wang: Operator, share: Path) -> None:
    """Neither side changes until the operator adopts it, which saves the local state."""
    li.work(east="of Li", north="of Li too")
    other = mount(share, "other")
    wang.work(east="of Wang")
    before = read_tree(other)

    assert {code_of(output) for output in (li.work(), li.plan(), li.sync("local"))} == {"backend-identity-changed"}
    assert li.adopt() == ""
    assert read_tree(other) == before
    assert (li.work(), li.states(), li.backups()) == ("", {"east": "of Wang"}, ["of Li", "of Li too"])


def test_empty_backend_cannot_be_adopted(li: Operator, share: Path) -> None:
    """That would delete the local state for an unmounted share."""
    li.work(east="one")
    mount(share, "mount-point")

    assert code_of(li.adopt()) == "backend-empty"
    assert li.states() == {"east": "one"}


@pytest.mark.parametrize("mounted", ["mount-point", "backup", "other"])
def test_recover_uses_the_local_state_on_any_mismatch(mounted: str, li: Operator, wang: Operator, share: Path) -> None:
    """It warns, leaves the backend alone, and its changes are uploaded when the right backend is back."""
    mount(share, "other")
    Operator(share.with_name("stranger"), li.environ).work(east="of a stranger")
    mount(share, "disk")
    li.work(east="one")
    back_up(share)
    li.work(east="two")
    before = read_tree(mount(share, mounted))

    output = li.recover(west="recovered")
    assert read_tree(share.resolve()) == before
    mount(share, "disk")

    assert "govcloud state sync" in output
    assert [li.work(), wang.work()] == ["", ""]
    assert wang.states() == {"east": "two", "west": "recovered"}


def test_sync_and_recover_respect_the_lease(li: Operator, wang: Operator) -> None:
    """Neither runs while another machine is changing the cloud."""
    with li.holding():
        assert code_of(wang.sync()) == code_of(wang.recover()) == "backend-lease-held"


def test_sync_older_than_the_ancestry_saves_replaced_files(
    li: Operator, wang: Operator, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The ancestry is bounded. A machine beyond its end gets the current state, a warning and a backup."""
    monkeypatch.setattr(version, "MAX_ANCESTORS", 2)
    wang.work(east="old")
    for count in range(3):
        li.work(east=f"new {count}")

    assert "replaced" in wang.work()
    assert (wang.states(), wang.backups()) == ({"east": "new 2"}, ["old"])


def test_old_versions_and_their_contents_are_pruned(li: Operator, share: Path) -> None:
    """Twenty versions remain, each with its own content and the shared salt."""
    for count in range(25):
        li.work(east=str(count))

    assert len(list((share / "versions" / CLOUD).iterdir())) == 20
    assert len(list((share / "contents" / CLOUD).iterdir())) == 21


def test_move_retires_the_old_backend(li: Operator, wang: Operator, share: Path, tmp_path: Path) -> None:
    """Changing the address alone is refused. After a move, colleagues are sent to the new address, and back again."""
    new = tmp_path / "new"
    new.mkdir()
    wang.work(west="one")
    li.work()
    li.path("east").write_text("not uploaded yet")
    assert code_of(li.using(new).work()) == "backend-state-missing"

    li.move(format_address(new))
    refused = wang.work(west="on the old backend")

    assert code_of(refused) == "backend-moved"
    assert format_address(new) in refused
    assert [li.using().work(), wang.using(new).work()] == ["", ""]
    assert wang.states() == {"west": "one", "east": "not uploaded yet"}
    li.using().move(format_address(share))
    assert [code_of(wang.using(new).work()), wang.work()] == ["backend-moved", ""]


@pytest.mark.parametrize("first", ["shared", "disk"])
def test_move_adds_replicas_to_a_backend(first: str, li: Operator, wang: Operator, tmp_path: Path) -> None:
    """The old location stays in use, also if it is now written differently, and each new one has the whole state."""
    replicas = [tmp_path / name for name in (first, "second", "third")]
    for replica in replicas[1:]:
        replica.mkdir()
    li.work(east="one")

    li.move(format_address(*replicas))

    assert [wang.using(replicas[2]).work(), li.using().work()] == ["", ""]
    assert wang.states() == {"east": "one"}


def test_failed_move_leaves_the_old_backend_in_use(li: Operator, wang: Operator, tmp_path: Path) -> None:
    """A target that is unreachable or holds another backend is not written to."""
    other = tmp_path / "other"
    other.mkdir()
    Operator(tmp_path / "stranger", {}).using(other).work(east="of a stranger")
    before = read_tree(other)
    li.work(east="one")

    assert code_of(li.move(format_address(other))) == "backend-identity-changed"
    assert code_of(li.move(format_address(tmp_path / "missing"))) == "backend-unavailable"
    assert (li.using().work(), wang.work(), read_tree(other)) == ("", "", before)


@pytest.mark.parametrize("command", ["sync", "adopt", "move"])
def test_backend_commands_change_nothing_without_confirmation(
    command: str, li: Operator, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Without a terminal they need --yes, and then report the replicas in use."""
    li.work(east="one")
    (tmp_path / "new").mkdir()
    for name, value in li.settings.items():
        monkeypatch.setenv(name, value)
    target = format_address(tmp_path / ("new" if command == "move" else "shared"))
    argv = [
        "state",
        command,
        str(write_city(tmp_path, {"health": 4})),
        *(["--to", target] if command == "move" else []),
    ]
    before = read_tree(tmp_path / "disk")

    assert run_cli(cli.app, argv) == GateRefused.exit_code
    assert (read_tree(tmp_path / "disk"), read_tree(tmp_path / "new")) == (before, {})
    assert run_cli(cli.app, [*argv, "--yes", "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["replicas"] == [target]
    assert run_cli(cli.app, ["state", "sync", argv[2], "--prefer", "local", "--yes"]) == (4 if command == "move" else 0)
