"""The operator's credentials for probes."""

from pathlib import Path

from health.probes.credentials import ProbeCredentials, create_tls_context, memory_file
from tests.dr_drills.pretence import KEYS


def test_credentials_repr_shows_no_secret() -> None:
    """Logs and tracebacks cannot leak the credentials."""
    keys = ProbeCredentials(KEYS.ca_certificate, KEYS.certificate, KEYS.key, {"certificates": "pa55word"})

    assert repr(keys) == "ProbeCredentials()"


def test_tls_context_trusts_only_the_cloud_ca() -> None:
    """The system's CA certificates are not loaded."""
    assert len(create_tls_context(KEYS).get_ca_certs()) == 1


def test_memory_file_is_gone_after_the_block() -> None:
    """The path is readable inside the block and is not on any disk."""
    with memory_file("a secret") as path:
        assert Path(path).read_text(encoding="utf-8") == "a secret"
        held = Path(path).stat()
        assert (held.st_dev, held.st_nlink) == (Path("/dev/shm").stat().st_dev, 0)

    assert not Path(path).exists() or Path(path).stat() != held
