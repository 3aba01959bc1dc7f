"""Queries a DNS (GSLB) server for a name, as a client's resolver would."""

import socket
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

import dns.exception
import dns.inet
import dns.message
import dns.query
import dns.rcode
import dns.rdatatype
import dns.rrset

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.endpoints import resolve_probe_endpoint

PORT = 53
UDP_ATTEMPTS = 2
"""UDP attempts per query; one lost datagram does not indicate a fault."""


@dataclass(frozen=True)
class DnsReading:
    """One DNS server's answer: the sorted addresses, and the TTL in seconds (None if there are no records)."""

    addresses: tuple[str, ...]
    ttl: int | None


def resolve_name(server: str, name: str, seconds: float, tcp_timeout: float = 0.0) -> DnsReading:
    """Query the DNS server at an address for a name's A records within `seconds`. Raises NoAnswer.

    With `tcp_timeout`, a server that does not respond but accepts a TCP connection is treated as slow rather than
    unreachable, and gets that many more seconds.
    """
    query = dns.message.make_query(name, dns.rdatatype.A)
    try:
        answer = _send_query(query, server, seconds)
    except NoAnswer:
        if not tcp_timeout:
            raise
        answer = _retry_over_tcp(query, server, seconds, tcp_timeout)
    if answer.rcode() != dns.rcode.NOERROR:
        code = dns.rcode.to_text(answer.rcode())
        raise NoAnswer(
            Text(f"the DNS query for {name} failed: {code}", f"{name} 的 DNS 查询失败：{code}"),
            code="dns-query-rejected",
        )
    sets: list[dns.rrset.RRset] = [record_set for record_set in answer.answer if record_set.rdtype == dns.rdatatype.A]
    addresses = sorted(record.to_text() for record_set in sets for record in record_set)
    return DnsReading(tuple(addresses), min((record_set.ttl for record_set in sets), default=None))


def _send_query(query: dns.message.Message, server: str, seconds: float) -> dns.message.Message:
    endpoint = resolve_probe_endpoint(server, PORT)
    try:
        if endpoint.forwarded:  # an SSH forward carries only TCP, which needs no retries
            return dns.query.tcp(query, endpoint.host, seconds, endpoint.port)
        return _send_datagrams(query, endpoint.host, seconds, endpoint.port)
    except dns.exception.Timeout as error:
        what = Text(f"no answer within {seconds:g} s", f"{seconds:g} 秒内没有应答")
        raise NoAnswer(what, code="dns-no-response") from error
    except (dns.exception.DNSException, OSError, EOFError) as error:
        what = Text(f"no answer from the DNS server: {error}", f"DNS 服务器没有应答：{error}")
        raise NoAnswer(what, code="dns-no-response") from error


def _send_datagrams(query: dns.message.Message, host: str, seconds: float, port: int) -> dns.message.Message:
    """Send all attempts from one socket, so that a late answer to an earlier one counts."""
    with socket.socket(dns.inet.af_for_address(host), socket.SOCK_DGRAM) as sender:
        sender.settimeout(0)
        send = partial(dns.query.udp, query, host, seconds / UDP_ATTEMPTS, port, sock=sender)
        for _ in range(UDP_ATTEMPTS - 1):
            with suppress(dns.exception.Timeout):
                return send()
        return send()


def _retry_over_tcp(query: dns.message.Message, server: str, seconds: float, tcp_timeout: float) -> dns.message.Message:
    endpoint = resolve_probe_endpoint(server, PORT)
    try:
        with socket.create_connection((endpoint.host, endpoint.port), seconds) as connection:
            return dns.query.tcp(query, endpoint.host, timeout=tcp_timeout, sock=connection)
    except (dns.exception.DNSException, OSError, EOFError) as error:
        raise NoAnswer(
            Text(f"no answer from the DNS server: {error}", f"DNS 服务器没有应答：{error}"), code="dns-no-response"
        ) from error
