"""Runs `ansible-playbook` as a user would, without govcloud's runner."""

import os
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from govcloud.polling import wait_until
from playbooks.controller.plays import PLAYBOOKS_DIR

PROGRAM = Path(sys.executable).with_name("ansible-playbook")
TIMEOUT_S = 1800


@dataclass
class PlaybookProcess:
    process: subprocess.Popen
    log: Path

    @property
    def output(self) -> str:
        return self.log.read_text(errors="replace")

    @property
    def changed_hosts(self) -> set[str]:
        assert "PLAY RECAP" in self.output
        return set(re.findall(r"^(\S+) +: ok=\d+ +changed=[1-9]", self.output, re.MULTILINE))

    def wait_for(self, text: str) -> None:
        wait_until(lambda: text in self.output or self.process.poll() is not None, TIMEOUT_S, 0.2)
        assert text in self.output, self.output[-4000:]

    def send(self, number: signal.Signals) -> int:
        """Signal Ansible's process group, as a terminal does, and return the exit code."""
        os.killpg(self.process.pid, number)
        return self.process.wait(TIMEOUT_S)


@dataclass(frozen=True)
class PlainAnsible:
    """Ansible in `folder`, with the shipped ansible.cfg unless `environ` names another. `through` is a wrapper."""

    folder: Path
    environ: Mapping[str, str]
    through: Sequence[str] = ()
    playbooks: Path = PLAYBOOKS_DIR

    @contextmanager
    def start(self, playbook: str | Path, *options: str | Path) -> Iterator[PlaybookProcess]:
        environ = {"ANSIBLE_CONFIG": str(self.playbooks / "ansible.cfg"), "LC_ALL": "C.UTF-8", **self.environ}
        argv = [*self.through, PROGRAM, self.playbooks / playbook, *options]
        with (
            tempfile.NamedTemporaryFile(dir=self.folder, prefix="ansible-", suffix=".log", delete=False) as log,
            subprocess.Popen(
                argv, cwd=self.folder, env=environ, stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0
            ) as process,
        ):
            try:
                yield PlaybookProcess(process, Path(log.name))
            finally:
                process.terminate()

    def run(self, playbook: str | Path, *options: str | Path, expect: int = 0) -> PlaybookProcess:
        with self.start(playbook, *options) as running:
            code = running.process.wait(TIMEOUT_S)
        assert code == expect, "\n".join((*re.findall(r"\[ERROR\].*", running.output), running.output[-4000:]))
        return running
