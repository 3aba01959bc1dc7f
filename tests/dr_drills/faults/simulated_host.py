"""A host for the fault agent: systemd and nftables are simulated, and the units' processes are real."""

import json
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass
from fnmatch import fnmatch
from pathlib import Path
from typing import Any

from playbooks.host.faults import ExpireFault, FaultCall, HostFaults

CONNECTION = "10.252.0.9 40000 10.89.0.5 22"


@dataclass
class SimulatedUnit:
    process: subprocess.Popen[bytes] | None = None
    enablement: str = "enabled"
    is_active: bool = False


class SimulatedHost:
    """`timers` has the command of each transient timer; `failing` names the tools and verbs that fail."""

    def __init__(self, root: Path) -> None:
        self.root, self.agent = root, HostFaults(CONNECTION, root, self._run)
        self.units: dict[str, SimulatedUnit] = {}
        self.tables: set[str] = set()
        self.timers: dict[str, Sequence[str]] = {}
        self.failing: set[str] = set()

    def ask(self, call: FaultCall[Any]) -> Any:
        return self.agent.answer(call)

    def start(self, name: str, enablement: str = "") -> None:
        unit = self.units.setdefault(name, SimulatedUnit())
        unit.enablement, unit.is_active = enablement or unit.enablement, True
        if unit.process is None or unit.process.poll() is not None:
            unit.process = subprocess.Popen(("sleep", "120"))
            (folder := self.root / "sys/fs/cgroup" / name).mkdir(parents=True, exist_ok=True)
            (folder / "cgroup.procs").write_text(f"{unit.process.pid}\n")

    def stop(self, name: str) -> None:
        self.timers.pop(name.removesuffix(".timer"), None)
        if (unit := self.units.get(name)) and unit.process:
            unit.process.terminate() if self.read_state(name) != "T" else unit.process.kill()
            unit.process.wait()
            unit.is_active = False
            (self.root / "sys/fs/cgroup" / name / "cgroup.procs").write_text("")

    def read_state(self, name: str) -> str:
        """Return T for a suspended unit, S for a running one, and nothing for one without a process."""
        process = self.units[name].process
        if process is None or process.poll() is not None:
            return ""
        return "T" if Path(f"/proc/{process.pid}/stat").read_text().split()[2] == "T" else "S"

    def fire_timers(self) -> None:
        for name, argv in list(self.timers.items()):
            assert Path(argv[-2]).is_file()
            self.ask(ExpireFault(argv[-1]))
            del self.timers[name]

    def close(self) -> None:
        for name in self.units:
            self.stop(name)

    def _run(self, argv: Sequence[str], stdin: str) -> subprocess.CompletedProcess[str]:
        if self.failing & {*argv[:2]}:
            return subprocess.CompletedProcess(argv, 1, "", "simulated failure")
        if argv[0] == "systemd-run":
            self.timers[next(word for word in argv if word.startswith("--unit=")).partition("=")[2]] = argv
            output: str | None = ""
        else:
            output = self._run_nft(argv, stdin) if argv[0] == "nft" else self._run_systemctl(argv)
        return subprocess.CompletedProcess(argv, int(output is None), output or "", "")

    def _run_nft(self, argv: Sequence[str], stdin: str) -> str | None:
        for words in map(str.split, stdin.splitlines()):
            if words[:2] == ["table", "inet"]:
                self.tables.add(words[2])
            elif words[:2] == ["delete", "table"]:
                self.tables.discard(words[3])
            elif words[:2] == ["flush", "set"] and words[3] not in self.tables:
                return None
        if "-j" in argv:
            listed = {"nftables": [{"counter": {"packets": 2}}, {"set": {"elem": ["ipv4"]}}]}
            return json.dumps(listed) if argv[-1] in self.tables else None
        return " ".join(self.tables)

    def _run_systemctl(self, argv: Sequence[str]) -> str | None:
        verb, names = argv[1], [word for word in argv[2:] if not word.startswith("--")]
        if verb == "show":
            return "\n".join(
                f"Id={name}\nActiveState={'active' if unit.is_active else 'inactive'}\n"
                f"UnitFileState={unit.enablement}\nControlGroup=/{name}\nJob=\n"
                for name, unit in self.units.items()
                if any(fnmatch(name, pattern) for pattern in names)
            )
        if verb == "restart":
            return "" if names[0].removesuffix(".timer") in self.timers else None
        for name in names if verb in {"start", "stop"} else ():
            getattr(self, verb)(name)
        return ""
