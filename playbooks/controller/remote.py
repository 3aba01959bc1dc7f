"""The command server at the remote end of an SSH connection. It runs on hosts, so it uses only the standard library."""

from __future__ import annotations

import json
import subprocess
import sys
import time
from threading import Lock, Thread
from typing import Any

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
        left = request["until"] - time.monotonic()
        if left > 0:
            say({"id": request["id"], **run_command(request["words"], left, request.get("stdin", ""))})

    say({"clock": time.monotonic()})
    for line in sys.stdin:
        Thread(target=answer, args=(json.loads(line),)).start()


if __name__ == "__main__":
    serve_requests()
