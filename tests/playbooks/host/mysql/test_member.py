"""Asking the other members' agents."""

from __future__ import annotations

from playbooks.host.mysql import member


def test_a_malformed_answer_counts_as_no_answer(monkeypatch) -> None:
    """An exception would end the agent that asks."""
    bodies = {"a:8008": b'{"name": "a"}', "b:8008": b'{"name": ', "c:8008": None}
    monkeypatch.setattr(member, "fetch_status", lambda endpoint, *_: bodies[endpoint])

    assert list(member.ask_agents({name: name for name in "abc"})) == ["a"]
