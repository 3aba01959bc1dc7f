"""Hosts that are one stage apart accept each other, and in the end nothing old is accepted."""

from __future__ import annotations

from datetime import timedelta
from itertools import pairwise, permutations

import pytest

from govcloud.errors import GateRefused
from inventories.certificates import days_left, is_signed_by
from inventories.credentials import BACKUP_PASSPHRASE_NAME, RenewalStage, list_secret_strings
from inventories.renewal import SECRET_KINDS, advance_renewal, begin_renewal, is_renewal_urgent, renew_expiring
from inventories.ssh_keys import derive_public_key, generate_ssh_key, ssh_variables
from tests.inventories.test_credentials import HOSTS, NOW, fresh
from tests.inventories.test_vault import vault


def stages(first, secrets=SECRET_KINDS):
    found = [first, begin_renewal(HOSTS, first, secrets, NOW)]
    while found[-1].renewal:
        found.append(advance_renewal(HOSTS, found[-1], NOW))
    return found


def accepts(one, other):
    return {
        any(is_signed_by(other.hosts["quorum-east-1"].certificate, pair.certificate) for pair in one.authorities),
        other.passwords["permits"] in {one.passwords["permits"], one.other_passwords.get("permits")},
        other.ssh_key in one.ssh_keys,
    }


def test_neighbouring_stages_accept_each_other():
    """Also in a second renewal; the passphrase of the backups stays."""
    once = stages(fresh())
    for found in (once, stages(once[-1])):
        assert all(accepts(*two) == {True} for pair in pairwise(found) for two in permutations(pair))
        assert accepts(found[-1], found[0]) == {False}
        assert found[-1].passwords[BACKUP_PASSPHRASE_NAME] == found[0].passwords[BACKUP_PASSPHRASE_NAME]


def test_renewal_changes_only_what_was_named():
    """A new authority ends no database session."""
    first, *_, retiring, last = stages(fresh(), ["authority"])

    assert (last.passwords, last.ssh_key, retiring.renewal.end_sessions) == (first.passwords, "", "")
    assert last.authority != first.authority


def test_every_stage_is_stored_sealed_and_whole(tmp_path):
    """A renewal that was killed goes on from the file."""
    for stage in stages(fresh()):
        vault(tmp_path).write(stage)
        text = vault(tmp_path).path.read_text()

        assert vault(tmp_path).read(()) == stage
        assert not [secret for secret in ("PRIVATE KEY", *list_secret_strings(stage)) if secret in text]


def test_second_renewal_waits_for_the_first():
    """It would forget secrets that hosts still use."""
    with pytest.raises(GateRefused, match="switch"):
        begin_renewal(HOSTS, stages(fresh())[2], ["passwords"], NOW)


def test_authority_near_its_end_gets_a_successor_in_time():
    """Announced a year before, taken three months before; one that has expired is replaced at once."""
    days = {day: NOW + timedelta(days=day) for day in (3200, 3300, 3600, 3700)}
    found = {day: renew_expiring(HOSTS, fresh(), now) for day, now in days.items()}

    assert (found[3200].renewal, found[3300].renewal.stage) == (None, RenewalStage.ANNOUNCE)
    assert [is_renewal_urgent(found[day], days[day]) for day in (3300, 3600)] == [False, True]
    assert days_left(found[3700].authority.certificate, days[3700]) > 3000


def test_key_from_nova_is_revoked_in_the_last_stage_only():
    """Until then either key opens a host."""
    nova = generate_ssh_key()
    revoked = [ssh_variables(stage.ssh_keys, [nova])["base_ssh_revoked"] for stage in stages(fresh())]

    assert revoked == [[], [], [], [derive_public_key(nova)], [derive_public_key(nova)]]
