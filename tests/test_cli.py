"""Tests of the command line: help, exit codes, JSON output and both languages."""

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from typer.main import get_command

import cli
from commands.help.texts import COMMAND_HELP, GROUP_HELP
from commands.registration import InternalError, run_cli, run_command
from govcloud.console import Console, choose_language, strip_control_characters
from govcloud.errors import (
    AnswerNo,
    GateRefused,
    GovcloudError,
    InputInvalid,
    OutcomeUnknown,
    OutsideFailed,
    WrongUsage,
)
from govcloud.text import Text
from tests.stacks.city import write_city

HEAVY_PACKAGES = ("pulumi", "openstack", "ansible_runner", "pydantic", "yaml", "rich", "topology", "stacks", "lab")
EXECUTABLE = Path(sys.executable).with_name("govcloud")


def command_names() -> Iterator[str]:
    for name, entry in get_command(cli.app).commands.items():  # type: ignore[attr-defined]  # the root is a group
        yield name
        yield from (f"{name} {sub}" for sub in getattr(entry, "commands", {}))


@pytest.fixture
def workdir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    return tmp_path


@pytest.mark.parametrize("name", sorted(command_names()))
def test_help_of_every_command_has_an_example(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    """The help of each command includes an example command line."""
    code = run_cli(cli.app, [*name.split(), "--help"])
    shown = capsys.readouterr().out
    assert code == 0
    assert f"  govcloud {name}" in shown


def test_help_texts_match_the_registered_commands() -> None:
    """Every help text has a command. A command without a help text cannot be registered."""
    assert set(command_names()) >= set(COMMAND_HELP) | set(GROUP_HELP)


def test_no_arguments_prints_help_and_exits_2(capsys: pytest.CaptureFixture[str]) -> None:
    """Running without arguments is a usage error that prints the help."""
    assert run_cli(cli.app, []) == 2
    assert "Usage: govcloud" in capsys.readouterr().out


@pytest.mark.parametrize(
    "line", ["nope", "deploy", "deploy x --nope", "deploy x --parallel 0", "deploy x --engine magic"]
)
def test_wrong_usage_exits_2(line: str, capsys: pytest.CaptureFixture[str]) -> None:
    """A usage error goes to stderr and mentions --help."""
    assert run_cli(cli.app, line.split()) == 2
    output = capsys.readouterr()
    assert "--help" in output.err
    assert output.out == ""


def test_wrong_usage_with_json_is_one_document(capsys: pytest.CaptureFixture[str]) -> None:
    """With --json, even a usage error is a JSON document."""
    assert run_cli(cli.app, ["deploy", "--json"]) == 2
    assert json.loads(capsys.readouterr().out)["error"]["kind"] == "WrongUsage"


def test_missing_file_exits_3(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The error names the unreadable file."""
    assert run_cli(cli.app, ["plan", str(workdir / "none.yaml")]) == 3
    assert "none.yaml" in capsys.readouterr().err


def test_invalid_topology_exits_3_with_all_findings(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """A command that loads a topology reports all of its errors."""
    path = write_city(workdir, {"health": 1})
    path.write_text(path.read_text().replace("vcpus: 1,", "vcpus: one,").replace("role: active", "roll: active", 1))
    assert run_cli(cli.app, ["plan", str(path), "--json"]) == 3
    assert len(json.loads(capsys.readouterr().out)["findings"]) >= 2


def test_validate_of_invalid_topology_exits_1(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """For `validate`, findings are a negative result, not invalid input."""
    path = write_city(workdir, {"health": 1})
    path.write_text(path.read_text().replace("vcpus: 1,", "vcpus: one,"))
    assert run_cli(cli.app, ["validate", str(path)]) == 1
    assert "smalltown.yaml:11" in capsys.readouterr().out


def test_deploy_without_clouds_yaml_entries_exits_3(
    workdir: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each site that is missing from clouds.yaml gets an error."""
    (workdir / "clouds.yaml").write_text("clouds: {}\n")
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(workdir / "clouds.yaml"))
    assert run_cli(cli.app, ["deploy", str(write_city(workdir, {"health": 1})), "--yes", "--json"]) == 3
    document = json.loads(capsys.readouterr().out)
    assert {error["where"] for error in document["errors"]} == {"east", "west"}


def test_global_options_work_before_and_after_the_command(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    def read_error(*line: str) -> str:
        assert run_cli(cli.app, list(line)) == 3
        return json.dumps(json.loads(capsys.readouterr().out), ensure_ascii=False)

    command = ("plan", str(workdir / "none.yaml"))
    for lang in ("en", "zh"):
        before, after = read_error("--json", "--lang", lang, *command), read_error(*command, "--json", "--lang", lang)
        assert before == after
        assert bool(re.search(r"[\u4e00-\u9fff]", before)) == (lang == "zh")


def test_lang_option_overrides_the_locale() -> None:
    """The order of precedence is --lang, LC_ALL, LC_MESSAGES, LANG."""
    chinese = {"LANG": "zh_CN.UTF-8"}
    assert choose_language(chinese) == "zh"
    assert choose_language({**chinese, "LC_ALL": "C.UTF-8"}) == "en"
    assert choose_language(chinese, "en") == "en"
    assert choose_language({}) == "en"


def test_error_with_lang_zh_is_chinese(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """An error is printed in the requested language."""
    run_cli(cli.app, ["state", "export", "c.east.none", "--lang", "zh"])
    assert "堆栈" in capsys.readouterr().err


def test_help_in_a_chinese_locale_is_chinese() -> None:
    """The locale selects the language of the help."""
    environ = {"PATH": "/usr/bin:/bin", "LC_ALL": "zh_CN.UTF-8", "PYTHONUTF8": "1"}
    shown = subprocess.run(
        [EXECUTABLE, "deploy", "--help"], env=environ, capture_output=True, text=True, timeout=30, check=True
    )
    assert "部署整个云" in shown.stdout


@pytest.mark.parametrize(
    ("failure", "code"),
    [
        (AnswerNo, 1),
        (WrongUsage, 2),
        (InputInvalid, 3),
        (GateRefused, 4),
        (OutsideFailed, 5),
        (OutcomeUnknown, 6),
        (InternalError, 5),
    ],
)
def test_error_class_determines_the_exit_code(failure: type[GovcloudError], code: int) -> None:
    """Each error class has a fixed exit code."""

    def work() -> int:
        raise failure(Text("a", "b"))

    assert run_command(Console("en"), work) == code


@pytest.mark.parametrize(
    ("error", "code", "expected"),
    [
        (KeyboardInterrupt(), 130, "interrupted"),
        (PermissionError(13, "Permission denied", "/x"), 3, "/x: Permission denied"),
        (OSError(28, "No space left on device", "/x"), 5, "/x: no space left"),
        (RuntimeError("odd"), 5, "bug in govcloud): RuntimeError: odd"),
    ],
)
def test_exceptions_become_messages(
    error: BaseException, code: int, expected: str, capsys: pytest.CaptureFixture[str]
) -> None:
    """Without --debug, an exception is printed as a message with no traceback."""

    def work() -> int:
        raise error

    assert run_command(Console("en"), work) == code
    output = capsys.readouterr().err
    assert expected in output
    assert "Traceback" not in output


def test_long_list_of_places_is_whole_only_in_json() -> None:
    """One cause can affect every host."""
    error = OutsideFailed(Text("a", "b"), where=", ".join(f"host-{number}" for number in range(53)))
    assert 0 < error.say("en").count("host-") < 10
    assert error.document("en")["where"].count("host-") == 53


def test_debug_shows_the_traceback(capsys: pytest.CaptureFixture[str]) -> None:
    """With --debug, an unexpected exception prints its traceback."""

    def work() -> int:
        raise RuntimeError("odd")

    run_command(Console("en", debug=True), work)
    assert "Traceback" in capsys.readouterr().err


@pytest.mark.slow
def test_closed_stdout_keeps_the_exit_code(workdir: Path) -> None:
    """`govcloud ... | head` exits with the command's own code and prints no error."""
    with subprocess.Popen([EXECUTABLE, "schema"], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        assert process.stdout
        process.stdout.close()
        assert process.wait(timeout=60) == 0
        assert process.stderr
        assert process.stderr.read() == ""


def test_control_characters_are_stripped_from_output() -> None:
    """Text from an API cannot send escape sequences to the terminal."""
    assert strip_control_characters("a\x1b[31mb\x07\n泉州") == "a[31mb\n泉州"
    assert strip_control_characters("tax\u202egnp.exe\u200b\u2028\tok") == "taxgnp.exe\tok"


@pytest.mark.slow
def test_piped_output_has_no_colour(workdir: Path) -> None:
    """Piped output has no escape sequences, even with FORCE_COLOR."""
    environ = {
        "PATH": "/usr/bin:/bin",
        "HOME": str(workdir),
        "GOVCLOUD_HOME": str(workdir / "home"),
        "FORCE_COLOR": "1",
    }
    shown = subprocess.run([EXECUTABLE, "state", "verify"], env=environ, capture_output=True, check=True, timeout=60)
    assert b"stacks" in shown.stdout
    assert b"\x1b" not in shown.stdout + shown.stderr


def test_importing_cli_loads_no_heavy_package() -> None:
    """Lazy imports keep --help and shell completion fast."""
    line = f"import sys, cli; print([name for name in {HEAVY_PACKAGES!r} if name in sys.modules])"
    found = subprocess.run([sys.executable, "-c", line], capture_output=True, text=True, check=True, timeout=30)
    assert found.stdout.strip() == "[]"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("needed", "unneeded"),
    [
        (
            "commands.status.health, commands.drill.run, dr_drills.drills.runs, health.status.cloud",
            "dr_drills.failover.executor",
        ),
        (
            "commands.recover.run, dr_drills.repair.observe, dr_drills.drills.guards.stop_switch",
            "dr_drills.drills.active_run",
        ),
    ],
    ids=["status", "recover"],
)
def test_observing_a_cloud_loads_nothing_that_only_changes_one(needed: str, unneeded: str) -> None:
    """Imports are most of the CPU time of `status` and `recover --plan-only`."""
    names = (unneeded, "google.protobuf", "pulumi", "jinja2", "ansible_runner")
    line = f"import sys, {needed}, stacks.engine.state; print([name for name in {names!r} if name in sys.modules])"
    found = subprocess.run([sys.executable, "-c", line], capture_output=True, text=True, check=True, timeout=60)
    assert found.stdout.strip() == "[]"


@pytest.mark.slow
def test_help_costs_less_than_three_times_importing_typer() -> None:
    """--help takes about 1.8 times the CPU time of importing Typer, and a busy machine adds up to 0.3 to that ratio.

    The negative control is the regression that matters: importing the topology loader at startup.
    """
    commands = (
        (sys.executable, "-c", "import typer, typer.core, typer.main, typer.completion"),
        (str(EXECUTABLE), "--help"),
        (sys.executable, "-c", "import cli, topology.load; cli.main()", "--help"),
    )
    rounds = [[_cpu_seconds(*command) for command in commands] for _ in range(5)]
    typer_only, lazy, eager = map(min, zip(*rounds, strict=True))
    assert lazy < 3 * typer_only < eager


def _cpu_seconds(*command: str) -> float:
    line = "import resource, subprocess, sys;"
    line += "subprocess.run(sys.argv[1:], stdout=subprocess.DEVNULL, check=True, timeout=30);"
    line += "used = resource.getrusage(resource.RUSAGE_CHILDREN); print(used.ru_utime + used.ru_stime)"
    shown: Any = subprocess.run([sys.executable, "-c", line, *command], capture_output=True, check=True, timeout=60)
    return float(shown.stdout)


def test_version_is_printed(capsys: pytest.CaptureFixture[str]) -> None:
    """--version works without a command."""
    assert run_cli(cli.app, ["--version"]) == 0
    assert capsys.readouterr().out.startswith("govcloud ")


def test_completion_offers_commands() -> None:
    """Shell completion offers command names."""
    environ = {
        "PATH": "/usr/bin:/bin",
        "_GOVCLOUD_COMPLETE": "complete_bash",
        "COMP_WORDS": "govcloud de",
        "COMP_CWORD": "1",
    }
    shown = subprocess.run([EXECUTABLE], env=environ, capture_output=True, text=True, check=True, timeout=30)
    assert set(shown.stdout.split()) == {"deploy", "destroy"}
