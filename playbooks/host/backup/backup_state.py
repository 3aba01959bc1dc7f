"""The persistent state of a repository host: the backups that are due, and the state of its disk budget."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from playbooks.host.files import replace_file, set_marker

STATE = Path("/var/lib/govcloud-backup")
BUDGET = "budget"


def due_record_name(stanza: str, kind: str) -> str:
    """Return the name of the state record that marks a backup as due; the record exists until a backup succeeds."""
    return f"{stanza}.{kind}.due"


def read_state(name: str) -> dict[str, Any] | None:
    try:
        return dict(json.loads((STATE / name).read_text()))
    except FileNotFoundError:
        return None
    except ValueError:  # cut short by a power failure
        return {}


def write_state(name: str, state: dict[str, Any]) -> None:
    replace_file(STATE / name, json.dumps(state))


def request_backup(stanza: str, kind: str) -> None:
    set_marker(STATE / due_record_name(stanza, kind), exists=True)


def clear_request(stanza: str, kind: str) -> None:
    (STATE / due_record_name(stanza, kind)).unlink(missing_ok=True)
