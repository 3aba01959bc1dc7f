"""Keys of an operator."""

from __future__ import annotations

from pathlib import Path

from health.probes.credentials import ProbeCredentials, create_tls_context, memory_file
from tests.dr_drills.pretence import KEYS


def test_keys_when_printed_show_nothing() -> None:
    """No log or traceback can hold what the keys are."""
    keys = ProbeCredentials(KEYS.ca_certificate, KEYS.certificate, KEYS.key, {"certificates": "pa55word"})

    assert repr(keys) == "Keys()"


def test_context_trusts_the_authority_alone() -> None:
    """The machine's own list of authorities says nothing about this cloud."""
    assert len(create_tls_context(KEYS).get_ca_certs()) == 1


def test_text_in_memory_is_gone_after_the_block() -> None:
    """The path can be read inside the block, and lies on no disk."""
    with memory_file("a secret") as path:
        assert Path(path).read_text(encoding="utf-8") == "a secret"
        assert "memfd:" in str(Path(path).readlink())

    assert not Path(path).exists() or "memfd:govcloud" not in str(Path(path).readlink())
