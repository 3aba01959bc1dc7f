"""Renders one application's templates, as an unprivileged process with limits on CPU time and memory.

It reads `{"values": ..., "templates": {PATH: TEXT}}` on stdin. For each template it prints one JSON line, with either
`text` or `error`, so that the caller knows which template exceeded a limit.
"""

from __future__ import annotations

import json
import os
import resource
import sys
import traceback
from typing import Any

from jinja2 import StrictUndefined, TemplateSyntaxError, debug  # noqa: F401 - loaded before privileges are dropped
from jinja2.sandbox import SandboxedEnvironment

CPU_SECONDS = 10
MEMORY_BYTES = 512 << 20
MAX_CHARACTERS = 4 << 20
NOBODY = 65534


def render_template(source: str, values: dict[str, Any]) -> dict[str, str]:
    environment = SandboxedEnvironment(undefined=StrictUndefined, keep_trailing_newline=True)
    try:
        text = environment.from_string(source).render(values)
        text.encode()
    except TemplateSyntaxError as error:
        return {"error": f"line {error.lineno}: {error.message}"}
    except MemoryError:
        return {"error": f"it needs more than {MEMORY_BYTES >> 20} MiB of memory"}
    except Exception as error:  # noqa: BLE001 - a template can raise any exception
        lines = [frame.lineno for frame in traceback.extract_tb(error.__traceback__) if frame.filename == "<template>"]
        return {"error": f"line {lines[-1]}: {error}" if lines else str(error)}
    return {"text": text} if len(text) <= MAX_CHARACTERS else {"error": "its result is larger than 4 MiB"}


def main() -> None:
    request = json.load(sys.stdin)
    for limit, value in ((resource.RLIMIT_CPU, CPU_SECONDS), (resource.RLIMIT_AS, MEMORY_BYTES)):
        resource.setrlimit(limit, (value, value))
    if os.geteuid() == 0:
        os.setgroups([])
        os.setgid(NOBODY)
        os.setuid(NOBODY)
    for source in request["templates"].values():
        print(json.dumps(render_template(source, request["values"])), flush=True)


if __name__ == "__main__":
    main()
