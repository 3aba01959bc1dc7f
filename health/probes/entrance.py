"""Asks a server of the entrance for a name, as a citizen's resolver would."""

from __future__ import annotations

import socket
from dataclasses import dataclass

import dns.exception
import dns.message
import dns.query
import dns.rcode
import dns.rdatatype
import dns.rrset

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.ends import end_of

PORT = 53
TRIES = 2
"""A datagram may be lost without anything being wrong."""


@dataclass(frozen=True)
class EntranceReading:
    """The addresses one server answers with, sorted; `ttl` in seconds, None without an answer."""

    addresses: tuple[str, ...]
    ttl: int | None


def resolve(server: str, name: str, seconds: float, patience: float = 0.0) -> EntranceReading:
    """Return what the server at an address answers for a name within some seconds. Raises NoAnswer.

    With `patience`, one that is silent and still takes a connection has so many seconds more: it is slow, not dark.
    """
    question = dns.message.make_query(name, dns.rdatatype.A)
    try:
        answer = _ask(question, server, seconds)
    except NoAnswer:
        if not patience:
            raise
        answer = _ask_slow(question, server, seconds, patience)
    if answer.rcode() != dns.rcode.NOERROR:
        code = dns.rcode.to_text(answer.rcode())
        raise NoAnswer(Text(f"{name} is refused: {code}", f"{name} 被拒绝：{code}"))
    sets: list[dns.rrset.RRset] = [rows for rows in answer.answer if rows.rdtype == dns.rdatatype.A]
    addresses = sorted(row.to_text() for rows in sets for row in rows)
    return EntranceReading(tuple(addresses), min((rows.ttl for rows in sets), default=None))


def _ask(question: dns.message.Message, server: str, seconds: float) -> dns.message.Message:
    end = end_of(server, PORT)
    # What ssh carries is a stream, in which nothing is lost.
    send, tries = (dns.query.tcp, 1) if end.forwarded else (dns.query.udp, TRIES)
    for _ in range(tries):
        try:
            return send(question, end.host, timeout=seconds / tries, port=end.port)
        except dns.exception.Timeout:
            continue
        except (dns.exception.DNSException, OSError, EOFError) as error:
            raise NoAnswer(Text(f"no answer: {error}", f"没有应答：{error}")) from error
    raise NoAnswer(Text(f"no answer within {seconds:g} s", f"{seconds:g} 秒内没有应答"))


def _ask_slow(question: dns.message.Message, server: str, seconds: float, patience: float) -> dns.message.Message:
    end = end_of(server, PORT)
    try:
        with socket.create_connection((end.host, end.port), seconds) as line:
            return dns.query.tcp(question, end.host, timeout=patience, sock=line)
    except (dns.exception.DNSException, OSError, EOFError) as error:
        raise NoAnswer(Text(f"no answer: {error}", f"没有应答：{error}")) from error
