"""Recognises the paths and names of an application's data in its files and commands."""

from __future__ import annotations

import re

from topology.derived.applications import DeclaredApplication

_TRANSIENT_WORD = re.compile(
    r"te?mp|temporary|caches?d?|sessions?|tokens?|nonces?|locks?|logs?|probes?|thumbs?|thumbnails?|previews?|chunks?"
    r"|staging|scratch|captchas?|otps?|queues?|outbox|trash|pids?"
)


def list_folders(application: DeclaredApplication) -> dict[str, str]:
    """Return the mount path of each of an application's replicated folders, by its name under `needs`."""
    return {key: need.folder for key, need in application.spec.needs.items() if need.folder}


def mentions_path(text: str, path: str) -> bool:
    """Return whether a text contains the absolute path `path` or a path below it."""
    return bool(re.search(rf"(?<![\w.-]){re.escape(path.rstrip('/'))}(?![\w.-])", text))


def is_transient_name(name: str) -> bool:
    """Return whether the name of a table, path or setting suggests temporary data, such as a cache or sessions."""
    words = re.findall(r"[a-z]+", re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name).lower())
    return "audit" not in words and any(map(_TRANSIENT_WORD.fullmatch, words))
