"""Scans between two calls over TLS, and a receiver's answer to a sender that breaks the protocol."""

import socket
import ssl
import time
import zlib
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from hashlib import sha256
from random import Random

import pytest

from govcloud.parallel import NoAnswer
from playbooks.controller.calls import CallFailed
from playbooks.host.disks.calls import LINK_FAILED, NO_DEVICE, PORTS, HashDisk, SendDisk
from playbooks.host.disks.devices import CHUNK_BYTES
from playbooks.host.disks.link import Link, build_context
from playbooks.host.disks.scan import BLOCK_BYTES as BLOCK
from playbooks.host.disks.scan import CHUNKS_AHEAD, DATA, GREETING, LENGTH, SAME, TAG_BYTES, ZERO
from tests.playbooks.host.disks.movers import HOST, KIB, LOOPBACK, MIB, issue_credentials


def compute_digest(content):
    hashes = (sha256(content[start : start + BLOCK]).digest() for start in range(0, len(content), BLOCK))
    return sha256(b"".join(hashes)).hexdigest()


def test_first_and_later_copies_send_only_the_blocks_that_differ(movers, lease):
    """The disk has more chunks than buffers, ends within a block, and then grows over old data at the target."""
    random, size = Random(1), 21 * MIB + 512
    source, target = movers.attach(random.randbytes(size)), movers.attach(random.randbytes(size + MIB))
    movers.write(source, MIB, bytes(5 * MIB))
    beyond = movers.read(target)[size:]

    first = movers.copy(lease, source, replace(target, size=size))

    assert movers.read(target) == movers.read(source) + beyond
    assert (first.changed, first.digest) == (size, compute_digest(movers.read(source)))
    assert 16 * MIB < first.sent < 16 * MIB + 32 * KIB

    movers.write(source, CHUNK_BYTES * 3 - 1, b"ab")
    movers.write(source, size, bytes(MIB))
    second = movers.copy(lease, replace(source, size=target.size), target)

    assert movers.read(target) == movers.read(source)
    assert second.changed == 2 * BLOCK + MIB + 512
    assert second.sent < 3 * BLOCK + 32 * KIB
    assert movers.perform(HOST, HashDisk(target)) == second.digest == compute_digest(movers.read(source))


def test_limited_copy_is_compressed_and_paced_and_reports_progress(movers, lease):
    movers.settings["playbooks.host.calls"] = {"PULSE_SECONDS": 0.05}
    movers.settings["devices"]["CHUNK_BYTES"] = 64 * KIB
    source, target = movers.attach(Random(2).randbytes(MIB // 2) + b"text" * (MIB // 2)), movers.attach(5 * MIB // 2)
    reports = []

    copied = movers.copy(lease, source, target, MIB // 2, lambda one: reports.append((time.monotonic(), one)))

    assert movers.read(target) == movers.read(source)
    assert MIB // 2 < copied.sent < MIB * 0.6
    assert reports[-1][0] - reports[0][0] > 0.6
    assert any(0 < one.done < one.total == source.size for _, one in reports)


def test_strangers_neither_write_nor_end_the_wait(movers, lease):
    """They are silent, speak another protocol, have no certificate, or have one of another CA."""
    source, foreign, target = movers.attach(b"s" * MIB), movers.attach(b"f" * MIB), movers.attach(MIB)
    other = issue_credentials()[0]
    with movers.receive(lease, target) as (receiver, port), ThreadPoolExecutor() as pool, ExitStack() as strangers:
        received = pool.submit(receiver.resume)
        for greeting in (b"", b"\x16\x03\x01", b"GET / HTTP/1.0\r\n\r\n"):
            strangers.enter_context(socket.create_connection((LOOPBACK, port))).sendall(greeting)
        for tls in (replace(other, ca=movers.sender_tls.ca), replace(movers.sender_tls, ca=other.ca)):
            with pytest.raises(CallFailed) as refused:
                movers.perform(HOST, SendDisk(foreign, LOOPBACK, port, tls, 0))
            assert refused.value.cause == LINK_FAILED
        anonymous = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        anonymous.load_verify_locations(cadata=movers.sender_tls.ca)
        with (
            anonymous.wrap_socket(socket.create_connection((LOOPBACK, port), 30), server_hostname="receiver") as one,
            pytest.raises(OSError, match="CERTIFICATE_REQUIRED"),
        ):
            one.recv(1)
        assert movers.read(target) == bytes(MIB)

        with movers.send(source, port) as sender:
            assert sender.wait() == received.result()

    assert port in PORTS
    assert movers.read(target) == movers.read(source)


def test_credentials_are_not_in_a_repr(movers):
    assert "BEGIN" not in repr(SendDisk(movers.attach(1), LOOPBACK, 1, movers.sender_tls, 0))


def test_two_receivers_get_different_ports_and_give_up_without_a_sender(movers, lease):
    movers.settings["link"]["SILENCE_SECONDS"] = 0.1
    with movers.receive(lease, movers.attach(1)) as (one, port), movers.receive(lease, movers.attach(1)) as (_, other):
        assert port != other
        with pytest.raises(CallFailed) as failure:
            one.resume()

    assert failure.value.cause == LINK_FAILED


@pytest.mark.parametrize(("size", "cause"), [(MIB // 2, "failed"), (2 * MIB, NO_DEVICE)])
def test_sender_of_another_size_fails_both_ends(movers, lease, size, cause):
    movers.settings["devices"]["APPEAR_SECONDS"] = 0
    source, target = replace(movers.attach(b"s" * MIB), size=size), movers.attach(MIB)
    with movers.receive(lease, target) as (receiver, port), movers.send(source, port) as sender:
        with pytest.raises(CallFailed) as receiving:
            receiver.resume()
        with pytest.raises(CallFailed) as sending:
            sender.wait()

    assert (sending.value.cause, receiving.value.cause) == (cause, LINK_FAILED)
    assert movers.read(target) == bytes(MIB)


@contextmanager
def act_as_sender(movers, lease, target, buffer=MIB):
    """Yield an authenticated link to a receiver, and the receiver's future result."""
    with movers.receive(lease, target) as (receiver, port), ThreadPoolExecutor() as pool, socket.socket() as plain:
        result = pool.submit(receiver.resume)
        plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, buffer)
        plain.connect((LOOPBACK, port))
        with build_context(movers.sender_tls, is_server=False).wrap_socket(plain) as connection:
            link = Link(connection)
            connection.settimeout(30)
            link.receive(GREETING.size)
            yield link, result


def build_answer(kinds, data, length=None):
    return bytes(kinds) + LENGTH.pack(len(data) if length is None else length) + data


BAD_ANSWERS = {
    "unknown kind": (build_answer([DATA + 1, SAME], b""), "failed"),
    "huge length": (build_answer([DATA, DATA], b"", 2**32 - 1), "failed"),
    "data beyond the disk": (build_answer([SAME, DATA], b"x" * BLOCK), "failed"),
    "garbled compression": (build_answer([DATA, ZERO], b"x" * 100), "failed"),
    "expands too far": (build_answer([DATA, ZERO], zlib.compress(bytes(8 * MIB))), "failed"),
    "expands too little": (build_answer([DATA, ZERO], zlib.compress(b"x")), "failed"),
    "stops in the data": (build_answer([DATA, ZERO], b"x" * 100, BLOCK), LINK_FAILED),
}


def test_invalid_answers_fail_the_receiver_and_write_nothing(movers, lease):
    content = b"t" * (2 * BLOCK)
    target = replace(movers.attach(content), size=BLOCK + 512)
    for name, (answer, cause) in BAD_ANSWERS.items():
        with act_as_sender(movers, lease, target) as (link, result):
            link.receive(2 * TAG_BYTES)
            link.send(answer)
            if cause == LINK_FAILED:
                link._connection.close()
            assert (name, result.exception(30).cause, movers.read(target)) == (name, cause, content)


def test_receiver_gives_up_a_silent_sender(movers, lease):
    movers.settings["link"]["SILENCE_SECONDS"] = 1
    with act_as_sender(movers, lease, movers.attach(BLOCK)) as (link, result):
        link.receive(TAG_BYTES)

        assert result.exception(30).cause == LINK_FAILED


def test_tags_run_ahead_of_the_answers_and_differ_for_each_scan(movers, lease):
    target, scans = movers.attach(CHUNKS_AHEAD * CHUNK_BYTES), set()
    for _ in range(2):
        with act_as_sender(movers, lease, target) as (link, _):
            scans.add(bytes(link.receive(target.size // BLOCK * TAG_BYTES)))

    assert len(scans) == 2


def test_unread_tags_never_block_the_answers(movers, lease):
    """The sender has hardly any room for them, and writes more than a socket's buffer holds."""
    target = movers.attach(CHUNKS_AHEAD * CHUNK_BYTES)
    with act_as_sender(movers, lease, target, buffer=2 * KIB) as (link, _):
        link.send(build_answer([DATA] * (CHUNK_BYTES // BLOCK), b"x" * CHUNK_BYTES) * 8)

        with movers.locate(target).open("rb") as file:
            assert file.read(CHUNK_BYTES) == b"x" * CHUNK_BYTES


@pytest.mark.parametrize("rounds", [4, pytest.param(200, marks=[pytest.mark.extended, pytest.mark.timeout(1800)])])
def test_copy_equals_its_source_after_kills_at_random_moments(movers, lease, rounds):
    """After each kill, some of the blocks that may have been sent change back, and others change again."""
    movers.settings["devices"] |= {"CHUNK_BYTES": 4 * BLOCK, "UNFLUSHED_BYTES": 16 * BLOCK}
    movers.settings["scan"] = {"CHUNKS_AHEAD": 4}
    random, size, mixtures = Random(rounds), 128 * BLOCK, 0
    source, target = movers.attach(random.randbytes(size)), movers.attach(size)

    def change_source(former):
        for _ in range(60):
            offset, length = random.randrange(size - 2 * BLOCK), random.choice((1, 4 * KIB, 2 * BLOCK))
            choices = (random.randbytes(length), random.randbytes(length), bytes(length))
            movers.write(source, offset, random.choice(choices))
        for offset in random.sample(range(0, size, BLOCK), 40):
            movers.write(source, offset, former[offset : offset + BLOCK])

    for number in range(rounds):
        before = movers.read(target)
        change_source(before)
        with movers.receive(lease, target) as (receiver, port), movers.send(source, port, 4 * MIB) as sender:
            with ThreadPoolExecutor() as pool:
                results = [pool.submit(receiver.resume), pool.submit(sender.wait)]
                while number % 4 and movers.read(target) == before and not results[0].done():
                    time.sleep(0.01)
                time.sleep(random.uniform(0, 0.1 if number % 4 else 0.5))
                victim = random.choice((receiver, sender))
                victim.process.kill()
                if victim is sender and movers.read(target) == before:  # it may not have connected
                    receiver.process.terminate()
            for result in results:
                with suppress(CallFailed, NoAnswer):
                    assert result.result().digest == compute_digest(movers.read(source))
                    assert movers.read(target) == movers.read(source)
        mixtures += movers.read(target) not in {before, movers.read(source)}
        if number % 2:
            change_source(before)
            copied = movers.copy(lease, source, target)
            assert (movers.read(target), copied.digest) == (movers.read(source), compute_digest(movers.read(source)))

    assert mixtures >= rounds // 4
