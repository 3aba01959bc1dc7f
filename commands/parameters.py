"""Builds Typer's options and arguments with help in the user's language."""

from __future__ import annotations

from typing import Any

import typer

from commands.registration import LANG
from govcloud.text import Text


def choose_help(en: str, zh: str) -> str:
    return Text(en, zh).say(LANG)


def build_option(name: str, en: str, zh: str, metavar: str | None = None, **limits: Any) -> Any:
    return typer.Option(name, metavar=metavar, help=choose_help(en, zh), **limits)


def build_argument(metavar: str, en: str, zh: str) -> Any:
    return typer.Argument(metavar=metavar, help=choose_help(en, zh))
