"""Every failure gets a suggested fix and has its secrets redacted."""

import pytest

from playbooks.controller.failure_hints import DEFAULT_FIX, FAILURE_HINTS, sanitize_reason, suggest_fix


@pytest.mark.parametrize(
    ("reason", "row"),
    [
        ("Failed to connect to the host via ssh: Host key verification failed.", "host-key"),
        ("debian@10.0.0.2: Permission denied (publickey).", "login"),
        ("ssh: connect to host 10.0.0.2 port 22: Connection timed out", "silent"),
        ("OSError: [Errno 28] No space left on device", "disk"),
        ("Release file is not valid yet (invalid for another 3h)", "clock"),
        ("patroni 3.0.2 is installed", "patroni-3"),
        ("E: Unable to locate package etcd-server", "package"),
        ("E: Unable to correct problems, you have held broken packages.", "stale-bundle"),
        ("Could not get lock /var/lib/dpkg/lock-frontend", "lock"),
    ],
)
def test_suggested_fix_matches_the_reason(reason: str, row: str) -> None:
    """Real failure messages match their hint."""
    assert suggest_fix(reason) == next(advice.fix for advice in FAILURE_HINTS if advice.id == row)


def test_default_fix_is_to_run_again() -> None:
    """An unknown failure also gets a suggestion."""
    assert suggest_fix("the moon is in the wrong house") == DEFAULT_FIX


def test_failure_hints_have_unique_ids() -> None:
    """Each hint can be identified."""
    assert len({row.id for row in FAILURE_HINTS}) == len(FAILURE_HINTS)


def test_sanitize_reason_redacts_secrets() -> None:
    """This holds even if a role does not hide them."""
    assert (
        sanitize_reason("password 's3cret' is wrong: s3cret", ["s3cret", ""])
        == "password '[secret]' is wrong: [secret]"
    )


def test_sanitize_reason_returns_one_line_of_at_most_300_characters() -> None:
    """A traceback of a module does not fill the screen."""
    found = sanitize_reason("a\n  b\n" + "x" * 1000, [])

    assert found.startswith("a b x")
    assert len(found) == 300


def test_application_failure_keeps_its_output_and_its_own_hint() -> None:
    """Phrases in a program's output do not select the hints for SSH or for other steps."""
    output = "x" * 900 + " Permission denied [application-secret] Connection refused"
    reason = f"/usr/local/sbin/govcloud-application: exit code 1; [application-start] It did not start. {output}"

    assert sanitize_reason(reason, ()) == reason
    assert suggest_fix(reason) == next(hint.fix for hint in FAILURE_HINTS if hint.id == "application-start")
