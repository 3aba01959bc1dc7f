"""Tests of a state backend in a folder that several accounts of one group share."""

import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.stacks.store.operators import CLOUD, Operator

pytestmark = [
    pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as two accounts"),
    pytest.mark.usefixtures("fast_backend"),
]
GROUP, LI, WANG = 61000, 61001, 61002


@pytest.fixture
def share() -> Iterator[Path]:
    """Yield a folder of the operators' group, without the setgid bit, in a place that every account can reach."""
    with tempfile.TemporaryDirectory(prefix="govcloud-share-") as name:
        Path(name).chmod(0o777)
        folder = Path(name, "shared")
        folder.mkdir()
        folder.chmod(0o770)
        os.chown(folder, 0, GROUP)
        yield folder


@contextmanager
def log_in(account: int, share: Path, umask: int = 0o022) -> Iterator[Operator]:
    """Act as an account that has a primary group of its own."""
    groups, group, old_umask = os.getgroups(), os.getegid(), os.umask(umask)
    os.setgroups([GROUP])
    os.setegid(account)
    os.seteuid(account)
    try:
        yield Operator(share.with_name(str(account)), {"LOGNAME": "operator"}).using(share)
    finally:
        os.seteuid(0)
        os.setegid(group)
        os.setgroups(groups)
        os.umask(old_umask)


@pytest.mark.parametrize("umask", [0o022, 0o077])
def test_accounts_of_one_group_share_a_folder(umask: int, share: Path) -> None:
    """The umask does not matter, and accounts outside the group get no access."""
    for account, name in ((LI, "east"), (WANG, "west"), (LI, "north")):
        with log_in(account, share, umask) as operator:
            assert operator.work(**{name: "one"}) == ""

    assert set(operator.states()) == {"east", "west", "north"}
    assert not any(path.stat().st_mode & 0o007 for path in share.rglob("*"))


def test_denied_access_stops_a_plan_until_the_owner_repairs_it(share: Path) -> None:
    """Release f3564a6 left folders that only their owner can write to. The owner's next command corrects them."""
    with log_in(LI, share) as li:
        li.work(east="one")
    (share / "versions" / CLOUD).chmod(0o755)

    with log_in(WANG, share) as wang:
        refused, recovered = wang.plan(), wang.recover()
    with log_in(LI, share):
        li.work()
    with log_in(WANG, share):
        assert wang.plan() == ""

    assert refused.startswith("backend-lock-unavailable")
    assert "Permission denied" in refused
    assert "backend-" not in recovered
