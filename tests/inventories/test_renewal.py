"""Secret rotation: hosts that are one stage apart accept each other, and old secrets are rejected at the end."""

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
    states = [first, begin_renewal(HOSTS, first, secrets, NOW)]
    while states[-1].renewal:
        states.append(advance_renewal(HOSTS, states[-1], NOW))
    return states


def accepts(one, other):
    return {
        any(is_signed_by(other.hosts["quorum-east-1"].certificate, pair.certificate) for pair in one.authorities),
        other.passwords["permits"] in {one.passwords["permits"], one.other_passwords.get("permits")},
        other.ssh_key in one.ssh_keys,
    }


def test_adjacent_stages_accept_each_other():
    """This also holds in a second rotation; the backup passphrase never changes."""
    once = stages(fresh())
    for states in (once, stages(once[-1])):
        assert all(accepts(*two) == {True} for pair in pairwise(states) for two in permutations(pair))
        assert accepts(states[-1], states[0]) == {False}
        assert states[-1].passwords[BACKUP_PASSPHRASE_NAME] == states[0].passwords[BACKUP_PASSPHRASE_NAME]


def test_rotation_changes_only_the_selected_secrets():
    """Rotating the CA ends no database session."""
    first, *_, retiring, last = stages(fresh(), ["authority"])

    assert (last.passwords, last.ssh_key, retiring.renewal.end_sessions) == (first.passwords, "", "")
    assert last.authority != first.authority


def test_every_stage_is_stored_encrypted_and_complete(tmp_path):
    """An interrupted rotation resumes from the file."""
    for stage in stages(fresh()):
        vault(tmp_path).write(stage)
        text = vault(tmp_path).path.read_text()

        assert vault(tmp_path).read(()) == stage
        assert not [secret for secret in ("PRIVATE KEY", *list_secret_strings(stage)) if secret in text]


def test_second_rotation_is_refused_while_one_is_in_progress():
    """It would discard secrets that hosts still use."""
    with pytest.raises(GateRefused, match="switch") as caught:
        begin_renewal(HOSTS, stages(fresh())[2], ["passwords"], NOW)
    assert caught.value.code == "rotation-in-progress"


def test_expiring_ca_is_replaced_in_time():
    """The new CA is announced two years before expiry and is urgent 430 days before; an expired CA is replaced."""
    days = {day: NOW + timedelta(days=day) for day in (2900, 3000, 3300, 3700)}
    states = {day: renew_expiring(HOSTS, fresh(), now) for day, now in days.items()}

    assert (states[2900].renewal, states[3000].renewal.stage) == (None, RenewalStage.ANNOUNCE)
    assert [is_renewal_urgent(states[day], days[day]) for day in (3000, 3300)] == [False, True]
    assert days_left(states[3700].authority.certificate, days[3700]) > 3000


def test_a_renewal_on_any_day_lasts_through_a_year_without_commands():
    """A month must remain after that year, for the alert. The days cover the replacement of the CA."""
    secrets = fresh()
    for day in range(0, 3800, 37):
        now = NOW + timedelta(days=day)
        secrets = renew_expiring(HOSTS, secrets, now)
        while secrets.renewal and (is_renewal_urgent(secrets, now) or secrets.renewal.stage is RenewalStage.RETIRE):
            secrets = advance_renewal(HOSTS, secrets, now)
        assert min(days_left(pair.certificate, now) for pair in (secrets.authority, *secrets.hosts.values())) > 395


def test_nova_key_is_revoked_only_in_the_last_stage():
    """Until then, hosts accept both SSH keys."""
    nova = generate_ssh_key()
    revoked = [ssh_variables(stage.ssh_keys, [nova])["base_ssh_revoked"] for stage in stages(fresh())]

    assert revoked == [[], [], [], [derive_public_key(nova)], [derive_public_key(nova)]]
