"""Simultaneous appends to one file from several hosts, with a ledger of those that were acknowledged."""

import subprocess
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

# Arguments: the file, a label, the number of threads, and the appends of each. It prints each acknowledged line.
APPEND = r"""
import os, random, sys, threading, time
def append(label):
    for number in range(int(sys.argv[4])):
        line = f"{label}-{number}\n".encode()
        try:
            file = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
            try:
                os.write(file, line)
                os.fsync(file)
            finally:
                os.close(file)
        except OSError:
            continue
        os.write(1, line)
for thread in range(int(sys.argv[3])):
    threading.Thread(target=append, args=(f"{sys.argv[2]}-{thread}",)).start()
"""


def append_together(commands: Sequence[Sequence[str]], threads: int, appends: int) -> set[str]:
    """Run commands that end with APPEND and its file at the same time, and return the acknowledged lines."""

    def run(number: int) -> list[str]:
        argv = [*commands[number], f"host{number}", str(threads), str(appends)]
        return subprocess.run(argv, stdout=subprocess.PIPE, text=True, check=True, timeout=600).stdout.split()

    with ThreadPoolExecutor(len(commands)) as pool:
        return {line for lines in pool.map(run, range(len(commands))) for line in lines}
