"""Files are written atomically and only when they differ, and their follow-up actions survive a kill."""

import json
import os
from hashlib import sha256
from pathlib import Path
from typing import Any

import pytest

from playbooks.controller.failure_hints import suggest_fix
from playbooks.controller.host_package import build_host_package
from playbooks.host.setup import desired_state, unit_inputs
from playbooks.host.setup.desired_state import (
    ensure_directories,
    ensure_files,
    ensure_units,
    install_packages,
    remove_extra_files,
    retire_units,
)
from playbooks.host.setup.install import install_host_package

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root, as on a host")


@pytest.fixture(autouse=True)
def pending(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(desired_state, "PENDING", tmp_path / "state" / "pending.json")
    monkeypatch.setattr(desired_state, "RUNS_WITH", tmp_path / "state" / "runs-with")
    monkeypatch.setattr(unit_inputs, "WRITES", tmp_path / "state" / "writes.json")
    monkeypatch.setattr(desired_state, "FLUSH", ("true",))  # it would wait for every other test's writes
    return desired_state.PENDING


@pytest.fixture
def systemctl(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Put a fake systemctl on PATH that records its calls; return the path of that record."""
    told = tmp_path / "told"
    program = tmp_path / "bin" / "systemctl"
    program.parent.mkdir()
    program.write_text(
        "#!/bin/sh\n"
        'case "$*" in\n'
        "  is-enabled\\ forgotten*) echo disabled; exit 1 ;;\n"
        "  is-enabled\\ *) echo enabled ;;\n"
        "  is-active\\ stopped*|is-active\\ broken*) echo inactive; exit 3 ;;\n"
        "  is-active\\ *) echo active ;;\n"
        "  show\\ *stale*) echo NeedDaemonReload=yes ;;\n"
        "  show\\ *) echo NeedDaemonReload=no ;;\n"
        "  *broken*) echo no such unit >&2; exit 5 ;;\n"
        "  *stubborn*) echo not today >&2; exit 1 ;;\n"
        f'  *) echo "$*" >>{told} ;;\n'
        "esac\n"
    )
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{program.parent}:/usr/bin:/bin")
    return told


def apply_state(**request: Any) -> dict[str, Any]:
    lists = {name: [] for name in ("packages", "folders", "files", "exact", "retire")}
    texts = dict.fromkeys(("release", "machine", "host_package"), "")
    return desired_state.apply_state(lists | texts | {"serve": {}, "planned": {}, "dry": False, "diff": True} | request)


def settings(folder: Path, **more: Any) -> dict[str, Any]:
    return {"path": str(folder / "etc" / "a.conf"), "content": "a = 1\n", "mode": "0640", **more}


def test_put_of_a_new_file_writes_it_with_its_mode(tmp_path: Path) -> None:
    """Missing parent folders are created."""
    file = settings(tmp_path)
    assert ensure_files([file], dry=False) == [file["path"]]
    path = Path(file["path"])
    assert (path.read_text(), path.stat().st_mode & 0o7777) == ("a = 1\n", 0o640)
    assert ensure_files([file], dry=False) == []


def test_put_without_content_writes_an_empty_file(tmp_path: Path) -> None:
    """Ansible turns an empty template into None."""
    file = settings(tmp_path, content=None)
    assert apply_state(files=[file])["changes"] == [file["path"]]
    assert Path(file["path"]).read_bytes() == b""


def test_put_of_another_mode_is_a_change(tmp_path: Path) -> None:
    """A file whose mode was changed is corrected."""
    file = settings(tmp_path)
    ensure_files([file], dry=False)
    Path(file["path"]).chmod(0o644)
    assert ensure_files([file], dry=False) == [file["path"]]


def test_put_in_dry_mode_reports_and_changes_nothing(tmp_path: Path) -> None:
    """Ansible's check mode uses this."""
    file = settings(tmp_path)
    assert ensure_files([file], dry=True) == [file["path"]]
    assert not Path(file["path"]).exists()


def test_put_of_a_file_its_check_refuses_keeps_the_old(tmp_path: Path) -> None:
    """The message names the file and what the check said."""
    file = settings(tmp_path, check=["sh", "-c", "echo bad line; ! grep -q 2 $0", "%s"])
    ensure_files([file], dry=False)
    with pytest.raises(SystemExit, match=r"a\.conf: bad line"):
        ensure_files([{**file, "content": "a = 2\n"}], dry=False)
    assert Path(file["path"]).read_text() == "a = 1\n"


def test_put_runs_the_command_of_a_changed_file_only(tmp_path: Path) -> None:
    """Each change acts once."""
    log = tmp_path / "log"
    file = settings(tmp_path, run=["sh", "-c", f"echo ran >>{log}"])
    ensure_files([file], dry=False)
    ensure_files([file], dry=False)
    assert log.read_text() == "ran\n"


def test_put_runs_a_command_once_for_all_that_ask_for_it_and_before_the_next(tmp_path: Path) -> None:
    """Two files may feed one command, and the file after them may need what it makes."""
    log = tmp_path / "log"
    asked = {"run": ["sh", "-c", f"ls {tmp_path}/etc >>{log}"]}
    files = [{"path": str(tmp_path / "etc" / name), "content": "x", **asked} for name in "ab"]
    last = {"path": str(tmp_path / "etc" / "c"), "content": "x", "check": ["grep", "-q", "b", str(log)]}
    ensure_files([*files, last], dry=False)
    assert log.read_text() == "a\nb\n"


def test_put_once_keeps_an_existing_file(tmp_path: Path) -> None:
    """What runs on the host may have written something else since."""
    file = settings(tmp_path, once=True)
    assert ensure_files([file], dry=False) == [file["path"]]
    Path(file["path"]).write_text("a = 2\n")
    assert ensure_files([file], dry=False) == []
    assert Path(file["path"]).read_text() == "a = 2\n"


@pytest.fixture
def debian(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Put Debian's tools on PATH: `curl` is installed, lists are read by `update` only; returns what was done."""
    folder, done, lists = tmp_path / "bin", tmp_path / "done", tmp_path / "lists"
    folder.mkdir()
    tools = {
        "dpkg-query": "echo curl installed; echo half config-files; exit 1",
        "dpkg": f'echo "dpkg $1" >>{done}',
        "apt-get": (
            f'case "$*" in *update*) touch {lists}; echo update >>{done} ;;\n'
            f"*nowhere*) echo 'E: Unable to locate package nowhere' >&2; exit 100 ;;\n"
            f'*) test -e {lists} || exit 100; echo "install ${{*##*recommends }}" >>{done} ;; esac'
        ),
    }
    for name, text in tools.items():
        (folder / name).write_text(f"#!/bin/sh\n{text}\n")
        (folder / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{folder}:/usr/bin:/bin")
    return done


def test_install_updates_package_lists_only_when_needed(debian: Path) -> None:
    """An interrupted dpkg run is completed first."""
    assert install_packages(["curl", "half", "chrony"], dry=False) == ["half", "chrony"]
    assert debian.read_text() == "dpkg --configure\nupdate\ninstall half chrony\n"
    debian.unlink()
    install_packages(["chrony"], dry=False)
    assert debian.read_text() == "install chrony\n"


def test_install_of_nothing_missing_does_nothing(debian: Path) -> None:
    """The same holds for a dry run."""
    assert install_packages([], dry=False) == install_packages(["curl"], dry=False) == []
    assert install_packages(["chrony"], dry=True) == ["chrony"]
    assert not debian.exists()


def test_install_of_an_unknown_package_fails(debian: Path) -> None:
    """The reason is apt's own."""
    with pytest.raises(SystemExit, match="Unable to locate package nowhere"):
        install_packages(["nowhere"], dry=False)


def test_folder_gets_its_mode_on_every_run(tmp_path: Path) -> None:
    """A correct folder is unchanged, and one with a wider mode is corrected."""
    folder = {"path": str(tmp_path / "a" / "b"), "mode": "0750"}
    assert ensure_directories([folder], dry=True) == [folder["path"]]
    assert not (tmp_path / "a").exists()
    assert ensure_directories([folder], dry=False) == [folder["path"]]
    assert (tmp_path / "a" / "b").stat().st_mode & 0o777 == 0o750
    assert ensure_directories([folder], dry=False) == []
    (tmp_path / "a" / "b").chmod(0o755)
    assert ensure_directories([folder], dry=False) == [folder["path"]]


def test_put_gives_a_file_to_its_owner(tmp_path: Path) -> None:
    """This includes a file whose previous owner no longer exists."""
    file = settings(tmp_path, owner="daemon", group="daemon")
    ensure_files([file], dry=False)
    path = Path(file["path"])
    assert (path.owner(), path.group()) == ("daemon", "daemon")
    os.chown(path, 59_999, -1)
    assert ensure_files([file], dry=False) == [file["path"]]
    assert path.owner() == "daemon"


def test_clear_removes_what_a_release_dropped(tmp_path: Path) -> None:
    """Beside the folder nothing is touched."""
    files = [{"path": str(tmp_path / name), "content": ""} for name in ("program/old", "program/new", "beside")]
    ensure_files(files, dry=False)
    for dry in (True, False):
        assert remove_extra_files([str(tmp_path / "program")], files[1:], dry=dry) == [
            str(tmp_path / "program" / "old")
        ]
    assert [Path(file["path"]).exists() for file in files] == [False, True, True]


def test_serve_starts_units_that_are_stopped_or_disabled(systemctl: Path) -> None:
    """A unit must be both running and enabled."""
    units: dict[str, list[str]] = {"good.service": [], "stopped.service": [], "forgotten.timer": []}
    assert ensure_units(units, dry=False) == ["start stopped.service", "enable forgotten.timer"]
    assert systemctl.read_text() == "start stopped.service\n--no-reload enable forgotten.timer\n"


def test_serve_restarts_a_unit_once_after_its_files_change(systemctl: Path, tmp_path: Path) -> None:
    """A file in a folder counts, whoever wrote it and whenever."""
    program = tmp_path / "program"
    (program / "pages").mkdir(parents=True)
    units = {"good.service": [str(program), str(tmp_path / "not-there")]}
    for text in ("one", "two"):
        (program / "pages" / "a.html").write_text(text)
        assert ensure_units(units, dry=False) == ["restart good.service"]
        assert ensure_units(units, dry=False) == []
    assert systemctl.read_text() == "restart good.service\n" * 2


def test_serve_after_a_restart_that_failed_tries_again(systemctl: Path, tmp_path: Path) -> None:
    """A restart that was interrupted or failed is repeated by the next run."""
    file = tmp_path / "a.conf"
    file.write_text("a = 1\n")
    units = {"stubborn.service": [str(file)]}
    for _ in range(2):
        with pytest.raises(SystemExit, match=r"restart stubborn\.service: not today"):
            ensure_units(units, dry=False)
    assert not list(systemctl.parent.rglob("runs-with/*"))


def test_retire_stops_only_what_was_served_and_once(systemctl: Path, tmp_path: Path) -> None:
    """A unit of that name that somebody else set up is left alone."""
    ensure_units({"good.service": [str(tmp_path / "a.conf")]}, dry=False)
    units = ["good.service", "other.service"]

    assert [retire_units(units, dry=dry) for dry in (True, False, False)] == [["disable good.service"]] * 2 + [[]]
    assert systemctl.read_text() == "restart good.service\ndisable --now good.service\n"


def test_serve_in_dry_mode_reports_and_changes_nothing(systemctl: Path, tmp_path: Path) -> None:
    """Ansible's check mode uses this."""
    for _ in range(2):
        assert ensure_units({"stopped.service": [], "good.service": [str(tmp_path)]}, dry=True) == [
            "start stopped.service",
            "restart good.service",
        ]
    assert not systemctl.exists()


def test_serve_of_a_unit_that_does_not_start_says_why(systemctl: Path) -> None:
    """The reason is systemd's own."""
    with pytest.raises(SystemExit, match=r"start broken\.service: no such unit"):
        ensure_units({"broken.service": []}, dry=False)
    assert not systemctl.exists()


def test_serve_reloads_systemd_after_an_outside_change(systemctl: Path, tmp_path: Path) -> None:
    """A package or another task may have brought the unit another file since systemd read it."""
    assert ensure_units({"stale.service": [str(tmp_path)]}, dry=False) == ["restart stale.service"]
    assert systemctl.read_text() == "daemon-reload\nrestart stale.service\n"


def test_put_of_units_lets_systemd_read_them_once_before_it_restarts_any(
    systemctl: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Also where nothing is restarted: what a timer starts next is then the new one."""
    monkeypatch.setattr(desired_state, "UNITS", tmp_path / "etc")
    timer, service = (
        {"path": str(tmp_path / "etc" / f"a.{kind}"), "content": "[Unit]\n"} for kind in ("timer", "service")
    )
    ensure_files([service, {**timer, "restart": "a.timer"}], dry=False)
    ensure_files([{**service, "content": "[Unit]\nWants=b\n"}], dry=False)
    assert systemctl.read_text() == "daemon-reload\nrestart a.timer\ndaemon-reload\n"


def test_put_after_a_kill_does_what_was_pending(tmp_path: Path, pending: Path) -> None:
    """The file was written, the restart never came: the next run does it though nothing differs."""
    log = tmp_path / "log"
    file = settings(tmp_path)
    ensure_files([file], dry=False)
    pending.parent.mkdir(exist_ok=True)
    pending.write_text(json.dumps([["run", ["sh", "-c", f"echo ran >>{log}"]]]))
    assert ensure_files([file], dry=False) == []
    assert log.read_text() == "ran\n"
    assert json.loads(pending.read_text()) == []


@pytest.mark.parametrize("dry", [True, False])
def test_host_from_before_1_1_is_refused_unchanged(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, dry: bool
) -> None:
    monkeypatch.setattr(desired_state, "PROGRAM_FOLDER", tmp_path / "usr/local/lib/govcloud")
    install_host_package(build_host_package(), dry=False, root=tmp_path)
    file = settings(tmp_path)
    assert apply_state(files=[file], dry=True)["changes"] == [file["path"]]

    (desired_state.PROGRAM_FOLDER / desired_state.PROGRAM_SINCE_1_1).unlink()
    with pytest.raises(SystemExit) as refused:
        apply_state(files=[file], dry=dry)

    assert "govcloud 1.1" in suggest_fix(str(refused.value)).en
    assert not Path(file["path"]).exists()


def test_write_error_names_the_path_but_not_the_content() -> None:
    """The error is one line; the content may be a private key."""
    with pytest.raises(SystemExit, match=r"^/dev/full") as ended:
        apply_state(files=[{"path": "/dev/full/a.conf", "content": "secret"}])
    assert "secret" not in str(ended.value)


@pytest.mark.parametrize("edit", [Path.unlink, lambda path: path.write_text("by hand"), lambda path: path.chmod(0o600)])
def test_repair_restarts_the_units_that_the_dry_run_named(systemctl: Path, tmp_path: Path, edit: Any) -> None:
    """The repaired file has its former content, but the service may have loaded the edit."""
    file, units = settings(tmp_path), {"reader": [str(tmp_path / "etc")], "other": [str(tmp_path / "et")]}
    apply_state(files=[file], serve=units)
    edit(Path(file["path"]))

    planned = apply_state(files=[file], dry=True)["planned"]
    predicted, digest = (
        apply_state(serve=units, planned=planned, dry=True),
        unit_inputs.hash_inputs(units["reader"], planned),
    )
    apply_state(files=[file])

    assert predicted["changes"] == apply_state(serve=units)["changes"] == ["restart reader"]
    assert digest == unit_inputs.hash_inputs(units["reader"])
    assert apply_state(files=[file], serve=units)["changes"] == []


def test_digest_of_inputs_is_the_one_that_deployed_hosts_recorded(tmp_path: Path) -> None:
    """Another digest would restart every service at an upgrade."""
    (file := tmp_path / "a.conf").write_text("a")
    recorded = sha256(f"{file}\0".encode() + sha256(b"a").digest()).hexdigest()

    for inputs in ([str(file)], [str(tmp_path), str(tmp_path / "missing")]):
        assert unit_inputs.hash_inputs(inputs) + unit_inputs.describe_writes(inputs) == recorded


def test_handler_stays_pending_until_its_output_is_flushed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise a power cut could lose the output, and keep the record that the handler has run."""
    file = settings(tmp_path, run=["touch", str(output := tmp_path / "output")])
    with monkeypatch.context() as failing:
        failing.setattr(desired_state, "FLUSH", ("false",))
        with pytest.raises(SystemExit):
            ensure_files([file], dry=False)
    output.unlink()
    assert ensure_files([file], dry=False) == []
    assert output.exists()
