"""A lease has one holder, and only that holder's calls write."""

import pytest

from playbooks.controller.calls import CallFailed
from playbooks.host.disks.calls import BUSY, LEASE_LOST, ApplyDiff, HoldLease, Lease, ReceiveDisk, RequireLease
from tests.playbooks.host.disks.movers import HOST, KIB, build_diff


def find_cause(movers, call, *chunks):
    with pytest.raises(CallFailed) as failure:
        movers.perform(HOST, call, chunks=chunks)
    return failure.value.cause


def test_lease_has_one_holder_until_that_is_killed(movers):
    first = Lease("copy-server", "first")
    with movers.start(HOST, HoldLease(first)) as holder, movers.hold("copy-another"):
        holder.wait_for_pause()
        assert find_cause(movers, HoldLease(Lease(first.name, "second"))) == BUSY
        movers.perform(HOST, RequireLease(first))

        holder.process.kill()
        holder.process.wait()

        assert find_cause(movers, RequireLease(first)) == LEASE_LOST
        with movers.hold(first.name):
            assert find_cause(movers, RequireLease(first)) == LEASE_LOST


def test_former_holder_writes_nothing_after_the_new_holders_copy(movers):
    """Its earlier call keeps the new holder out until it ends, and fails. Its later calls do not begin."""
    movers.settings["devices"]["LOCK_SECONDS"] = 0.1
    source, target = movers.attach(b"s" * KIB), movers.attach(KIB)
    new_diff = build_diff(KIB, (0, b"n" * KIB))
    with movers.start(HOST, HoldLease(former := Lease("copy-server", "former"))) as holder:
        holder.wait_for_pause()
        with movers.receive(former, target) as (receiver, port):
            holder.resume()
            holder.process.wait()
            with movers.hold(former.name) as current:
                assert find_cause(movers, ApplyDiff(current, target), new_diff) == BUSY
                with movers.send(source, port), pytest.raises(CallFailed) as failure:
                    receiver.resume()
                assert failure.value.cause == LEASE_LOST

                movers.perform(HOST, ApplyDiff(current, target), chunks=[new_diff])

                assert find_cause(movers, ApplyDiff(former, target), build_diff(KIB, (0, b"old"))) == LEASE_LOST
                assert find_cause(movers, ReceiveDisk(former, target, movers.receiver_tls)) == LEASE_LOST

    assert movers.read(target) == b"n" * KIB
