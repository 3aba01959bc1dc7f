"""`make quickstart`: runs the real commands that deploy a small city and drill it, and prints a few lines for each."""

import json
import os
import shlex
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from commands.drill.events import format_longest_outage, format_rows_lost
from commands.registration import run_command
from govcloud.console import Console, choose_language
from govcloud.durations import format_duration
from govcloud.errors import OutsideFailed
from govcloud.text import Text

NAME = "quickstart"
SCENARIO = "site-network-loss"
POLL_SECONDS, PROGRESS_SECONDS = 0.5, 45.0
SHOWN_ERROR_LINES = 8


class Phase(NamedTuple):
    """A step of the quick start. `seconds` is its usual duration on two slow cores with empty caches."""

    title: Text
    seconds: float


START = Phase(Text("starting three OpenStack sites", "启动三个 OpenStack 数据中心"), 170)
BUILD = Phase(Text("creating tenants, networks and servers", "创建租户、网络和服务器"), 45)
CONFIGURE = Phase(Text("setting up PostgreSQL, etcd, proxies and DNS", "部署 PostgreSQL、etcd、代理和 DNS"), 170)
DRILL = Phase(Text("cutting off the primary's site while clients write", "在客户端写入期间切断主库所在中心"), 65)
PHASES = (START, BUILD, CONFIGURE, DRILL)


@dataclass
class Progress:
    """Runs govcloud commands with their output in `log`, and shows the phase and the time left."""

    console: Console
    log: Path
    began: float = field(default_factory=time.monotonic)
    _phase: Phase = START
    _phase_began: float = 0.0
    _shown_at: float = 0.0

    def begin(self, phase: Phase) -> None:
        self._phase, self._phase_began = phase, time.monotonic()
        number = f"{PHASES.index(phase) + 1}/{len(PHASES)}"
        self._show(Text(f"{number} {phase.title.en}", f"{number} {phase.title.zh}"))

    def run(self, *commands: Sequence[str]) -> list[dict[str, Any]]:
        """Run the commands side by side, and return their JSON documents. Raises OutsideFailed if one fails."""
        with ExitStack() as stack:
            log = stack.enter_context(self.log.open("a", encoding="utf-8"))
            outputs = [stack.enter_context(tempfile.TemporaryFile()) for _ in commands]
            # Ctrl-C also reaches the commands. Leaving this block waits until they have stopped in order.
            running = [
                subprocess.Popen([sys.executable, "-m", "govcloud", *words, "--json"], stdout=output, stderr=log)
                for words, output in zip(commands, outputs, strict=True)
            ]
            for process in running:
                stack.callback(process.wait)
            while any(process.poll() is None for process in running):
                time.sleep(POLL_SECONDS)
                if time.monotonic() - self._shown_at > PROGRESS_SECONDS:
                    self._show(Text("    still running", "    仍在进行"))
            for words, process in zip(commands, running, strict=True):
                if process.returncode:
                    raise self._describe_failure(words)
            for output in outputs:
                output.seek(0)
            return [json.load(output) for output in outputs]

    def _show(self, text: Text) -> None:
        self._shown_at = now = time.monotonic()
        later = sum(phase.seconds for phase in PHASES[PHASES.index(self._phase) + 1 :])
        minutes = max(1, round((later + max(0.0, self._phase.seconds - (now - self._phase_began))) / 60))
        self.console.note(Text(f"{text.en} (about {minutes} min left)", f"{text.zh}（还需约 {minutes} 分钟）"))

    def _describe_failure(self, words: Sequence[str]) -> OutsideFailed:
        for line in self.log.read_text(encoding="utf-8", errors="replace").splitlines()[-SHOWN_ERROR_LINES:]:
            self.console.note(f"  {line}")
        command = shlex.join(("govcloud", *words))
        return OutsideFailed(
            Text(f"`{command}` failed", f"`{command}` 执行失败"),
            code="quickstart-step-failed",
            where=str(self.log),
            fix=Text(
                "fix the cause, and run `make quickstart` again to resume", "请排除原因后重新执行 `make quickstart`"
            ),
        )


def run_quickstart(console: Console, folder: Path) -> None:
    """Deploy the city in `folder`, writing its topology first if it is missing, and run one drill on it."""
    from topology.editing.init import write_template

    path = folder / f"{NAME}.yaml"
    if not path.exists():
        write_template(folder, NAME, NAME)
    topology, progress = str(path), Progress(console, folder / f"{NAME}.log")
    progress.log.write_text("", encoding="utf-8")
    console.note(Text(f"topology: {path}; full output: {progress.log}", f"拓扑：{path}；完整输出：{progress.log}"))
    progress.begin(START)
    lab, _ = progress.run(("lab", "up", topology), ("bundle", topology))
    # The lab writes a file of its own if the operator already has a clouds.yaml.
    os.environ["OS_CLIENT_CONFIG_FILE"] = lab["clouds_yaml"]
    progress.begin(BUILD)
    progress.run(("deploy", topology, "--yes", "--until", "build"))
    progress.begin(CONFIGURE)
    progress.run(("deploy", topology, "--yes"))
    progress.begin(DRILL)
    (drill,) = progress.run(("drill", "run", topology, SCENARIO))
    site = json.loads(Path(drill["folder"], "report.json").read_bytes())["target"]["site"]
    for line in describe_result(drill, site, topology, time.monotonic() - progress.began):
        console.say(line)


def describe_result(drill: dict[str, Any], site: str, topology: str, seconds: float) -> Iterable[Text]:
    """Yield the closing lines: what the drill measured, and what to try next."""
    outage, lost = format_longest_outage(drill["whole"], drill["longest_outage"]), format_rows_lost(drill["rows"])
    took = format_duration(seconds)
    yield Text(
        f"\nThe site {site} was cut off, and the database failed over by itself. The drill passed after {took}.",
        f"\n数据中心 {site} 被切断后，数据库已自动切换。演练通过，共用时 {took}。",
    )
    yield Text(f"  RTO, the clients' longest outage:  {outage.en}", f"  RTO（客户端最长中断）：{outage.zh}")
    yield Text(f"  RPO, acknowledged rows lost:       {lost.en}", f"  RPO（丢失的已确认记录）：{lost.zh}")
    yield Text(f"  Report: {drill['report']}", f"  报告：{drill['report']}")
    yield Text("Next, after `. .venv/bin/activate`:", "接下来，先执行 `. .venv/bin/activate`，再尝试：")
    for command, meaning in (
        (f"govcloud status {topology}", Text("health of the sites and services", "各中心和服务的健康状况")),
        (f"govcloud dashboard {topology}", Text("the same, live in a browser", "在浏览器中实时查看")),
        (f"govcloud drill list {topology}", Text("other failures to rehearse", "其他可演练的故障")),
        ("make demo", Text("the full Quanzhou example", "完整的泉州示例")),
        ("make clean", Text("stop the labs", "停止实验环境")),
    ):
        yield Text(f"  {command:<48}# {meaning.en}", f"  {command:<48}# {meaning.zh}")


def main(folder: str) -> int:
    console = Console(choose_language(os.environ, None, sys.stdout))
    return run_command(console, lambda: run_quickstart(console, Path(folder)))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
