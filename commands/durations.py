"""Formats durations for display."""

from __future__ import annotations

from govcloud.text import Text


def format_duration(seconds: float) -> str:
    """Return seconds as `42s`, `3m05s` or `1h02m`."""
    whole = round(seconds)
    if whole >= 3600:
        return f"{whole // 3600}h{whole % 3600 // 60:02d}m"
    return f"{whole}s" if whole < 60 else f"{whole // 60}m{whole % 60:02d}s"


def add_write_outage(what: Text, seconds: float | None, *, stop: bool) -> Text:
    """Append the expected write outage to `what`, the description of a server change, if `stop` is true."""
    if not stop:
        return what
    en = "until each server is back" if seconds is None else f"for up to {seconds:.0f} s"
    zh = "在各服务器恢复之前" if seconds is None else f"最长 {seconds:.0f} 秒"
    return Text(f"{what.en}, one at a time; no writes {en}", f"{what.zh}，逐台进行；{zh}无法写入")
