"""A seeded workload for a folder that several hosts use, and the model that judges what each of them reads."""

import errno
import json
import random
import subprocess
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

# It uses bare system calls, because Python's files would refresh the kernel's idea of a file's size.
WORKER = r"""
import json, os, sys
held = {}
def write(name, text, flags):
    file = os.open(name, os.O_WRONLY | os.O_CREAT | flags)
    os.write(file, text.encode())
    os.close(file)
def read(name):
    file = os.open(name, os.O_RDONLY)
    try:
        return b"".join(iter(lambda: os.read(file, 1 << 16), b"")).decode(errors="replace")
    finally:
        os.close(file)
def hold(name):
    file = os.open(name, os.O_RDONLY)
    held[name] = file
    os.read(file, 1)
def release(name):
    try:
        os.close(held.pop(name, -1))
    except OSError:
        pass
def replace(name, text):
    write(name + ".new", text, os.O_TRUNC)
    os.rename(name + ".new", name)
ACTIONS = dict(read=read, hold=hold, release=release, replace=replace, rename=os.rename,
    write=lambda name, text: write(name, text, os.O_TRUNC), append=lambda name, text: write(name, text, os.O_APPEND))
os.chdir(sys.argv[1])
for line in sys.stdin:
    action, *values = json.loads(line)
    try:
        print(json.dumps([ACTIONS[action](*values), 0]), flush=True)
    except OSError as error:
        print(json.dumps([None, error.errno]), flush=True)
"""
WEIGHTS = {"read": 6, "write": 3, "append": 5, "replace": 2, "rename": 2, "hold": 2}


class Host:
    """A process that works in a mounted folder. `held` are the files it has open, each with whether it is outdated."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self._process, self.held = process, dict[str, bool]()

    def call(self, *request: str) -> tuple[str | None, int]:
        assert self._process.stdin
        assert self._process.stdout
        print(json.dumps(request), file=self._process.stdin, flush=True)
        result, code = json.loads(self._process.stdout.readline())
        return result, code

    def release(self, name: str) -> None:
        if self.held.pop(name, None) is not None:
            self.call("release", name)


@contextmanager
def start_host(argv: Sequence[str]) -> Iterator[Host]:
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield Host(process)
        finally:
            process.kill()


class Workload:
    """Applies random operations one after another. Every open must see the last closed write, or be refused.

    It may be refused only on a host that holds the file's old content open; the host then closes that and tries again.
    """

    def __init__(self, seed: int) -> None:
        self._random, self._hosts = random.Random(seed), set[Host]()
        self.files, self.counts, self.faults = dict[str, str](), Counter[str](), list[str]()

    def run(self, hosts: Sequence[Host], steps: int) -> None:
        self._hosts |= set(hosts)
        for _ in range(steps):
            host, text = self._random.choice(hosts), f"{self.counts.total()}{'.' * self._random.randrange(20)}\n"
            [action] = self._random.choices(list(WEIGHTS), list(WEIGHTS.values()))
            name = self._random.choice(sorted(self.files)) if len(self.files) >= 4 else f"卷-{self.counts.total()}"
            self._apply(host, action if name in self.files else "write", name, text)

    def verify(self, hosts: Sequence[Host]) -> None:
        for host in hosts:
            for name in list(self.files):
                host.release(name)
                self._apply(host, "read", name, "")

    def _apply(self, host: Host, action: str, name: str, text: str) -> None:
        self.counts[action] += 1
        target = f"卷-{self.counts.total()}"
        if action in {"hold", "replace", "rename"}:
            host.release(name)
        request = (action, name, *{"read": (), "hold": (), "rename": (target,)}.get(action, (text,)))
        result, code = host.call(*request)
        if code == errno.EPERM and host.held.get(name):
            self.counts["refused"] += 1
            host.release(name)
            result, code = host.call(*request)
        if code or (action == "read" and result != self.files[name]):
            self.faults.append(f"{request}: error {code}, read {result!r}, expected {self.files.get(name)!r}")
        if action == "hold":
            host.held[name] = False
        elif action != "read":
            for other in self._hosts - {host}:
                other.held |= {name: True} if name in other.held else {}
            if action == "rename":
                self.files[target] = self.files.pop(name)
            else:
                self.files[name] = (self.files[name] if action == "append" else "") + text
