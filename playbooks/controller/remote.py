"""The command server at the remote end of an SSH connection. Its argument is $SSH_CONNECTION, which sudo clears.

It also runs on self-managed servers, so it uses only the standard library of Python 3.7.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
from threading import Lock, Thread
from typing import Any

RESIDENT = "(resident)"
"""In place of a program's name, this asks for a `ResidentCall`. The only argument is the source of call_loader.py."""
CLEAN_ENVIRONMENT = {
    "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "HOME": "/root",
    "LANG": "C.UTF-8",
}


def run_command(argv: list[str], seconds: float, stdin: str = "") -> dict[str, Any]:
    """Run a command and return its exit code and output. On a timeout it keeps running, and the code is None."""
    try:
        process = subprocess.Popen(
            argv,
            stdin=subprocess.PIPE if stdin else subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            env=CLEAN_ENVIRONMENT,
            cwd="/",
        )
        out, err = process.communicate(stdin.encode() or None, timeout=seconds)
    except subprocess.TimeoutExpired:
        return {"code": None, "out": "", "err": ""}
    except OSError as error:
        return {"code": 127, "out": "", "err": str(error)}
    return {"code": process.returncode, "out": out.decode(errors="replace"), "err": err.decode(errors="replace")}


def run_resident_call(loader: str, order: str) -> dict[str, Any]:
    scope: dict[str, Any] = {"__name__": "call_loader"}
    exec(loader, scope)  # noqa: S102 - the controller may run any command here
    call, _ = scope["load_call"](order.encode())
    return {"code": 0, "out": call.answer_in_place(), "err": ""}


def serve_requests() -> None:
    """Run the JSON requests on stdin concurrently and print one response line each. Expired requests are not run.

    The first output line reports this host's monotonic clock, in which requests express their deadlines.
    """
    lock = Lock()

    def say(answer: dict[str, Any]) -> None:
        with lock:
            sys.stdout.write(json.dumps(answer) + "\n")
            sys.stdout.flush()

    def answer(request: dict[str, Any]) -> None:
        words, stdin, left = request["words"], request["stdin"], request["until"] - time.monotonic()
        if left > 0:
            result = run_resident_call(words[1], stdin) if words[0] == RESIDENT else run_command(words, left, stdin)
            say({"id": request["id"], **result})

    say({"clock": time.monotonic()})
    for line in sys.stdin:
        Thread(target=answer, args=(json.loads(line),)).start()


if __name__ == "__main__":
    os.environ["SSH_CONNECTION"] = "".join(sys.argv[1:])
    serve_requests()
