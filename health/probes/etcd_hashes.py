"""Hashes the data of an etcd cluster's members at one revision, to find members that have diverged.

etcd's own HashKV is not used: the JSON gateway does not serve it, and its result depends on each member's compaction.
"""

import json
from collections.abc import Mapping
from functools import partial
from hashlib import sha256

from govcloud.parallel import NoAnswer, Unknown, call_parallel
from health.probes.etcd import EtcdReading, call_etcd, read_etcd
from health.probes.http_client import ProbeClient
from playbooks.host.etcd_api import build_get_op, build_range

JOURNALS_START, JOURNALS_END = "/govcloud/drills/", "/govcloud/drills0"
"""The keys of the journals. They grow with every drill and have hash chains of their own, so they are only counted."""
RANGES = (("\0", JOURNALS_START, False), (JOURNALS_START, JOURNALS_END, True), (JOURNALS_END, "\0", False))
FUTURE_REVISION_ERROR, COMPACTED_ERROR = "is a future revision", "has been compacted"
REVISION_MISSING = "revision-missing"
"""The hash of a member that has applied the whole log, but has not reached a revision that another member has."""
ATTEMPTS = 5


def read_member_hashes(web: ProbeClient, addresses: Mapping[str, str]) -> dict[str, str | Unknown]:
    """Return a hash for each member that has a leader, by name. Equal hashes mean equal keys, values and revisions."""
    # Half of the timeout, so that a frozen member leaves time to compare the others.
    statuses = call_parallel({name: partial(read_etcd, web, one) for name, one in addresses.items()}, web.seconds / 2)
    members = {name: one for name, one in statuses.items() if isinstance(one, EtcdReading) and one.leader}
    hashes: dict[str, str | Unknown] = {}
    for _ in range(ATTEMPTS if len(members) > 1 else 0):
        revision = max(one.revision for one in members.values())
        calls = {name: partial(_read_hash, web, addresses[name], revision) for name in members}
        hashes = call_parallel(calls, web.seconds)
        errors = {name: one.reason.en for name, one in hashes.items() if isinstance(one, Unknown)}
        compacted = [name for name, error in errors.items() if COMPACTED_ERROR in error]
        if not compacted:
            break
        members[compacted[0]] = read_etcd(web, addresses[compacted[0]])
    return hashes


def _read_hash(web: ProbeClient, address: str, revision: int) -> str:
    """The read is linearizable, so a member that only lags catches up before it answers."""
    ranges = [
        {**build_range(start, end), "revision": revision, "count_only": is_counted} for start, end, is_counted in RANGES
    ]
    try:
        answer = call_etcd(web, address, "kv/txn", {"success": [build_get_op(one) for one in ranges]})
    except NoAnswer as error:
        if FUTURE_REVISION_ERROR in error.what.en:
            return REVISION_MISSING
        raise
    content = [[one["response_range"].get(part) for part in ("count", "kvs")] for one in answer["responses"]]
    return sha256(json.dumps(content, sort_keys=True).encode()).hexdigest()
