"""Lets vacuum proceed while a replica is disconnected, without giving up the WAL that its slot retains.

With hot_standby_feedback, a slot remembers the oldest transaction that its replica's readers needed, for as long as the
replica is away. SQL cannot clear that, but empty feedback over the replication protocol does. Runs as postgres.
"""

from __future__ import annotations

import struct
import sys
import time

import psycopg
from psycopg import sql

GRACE_SECONDS = 5.0
"""Seconds that a replica may be disconnected before its slot's xmin is cleared and vacuum may remove rows it needs."""
PINNING = """
SELECT slot_name, pg_current_wal_flush_lsn()::text FROM pg_replication_slots
WHERE slot_type = 'physical' AND NOT active AND xmin IS NOT NULL AND NOT pg_is_in_recovery()
"""
EMPTY_FEEDBACK = b"h" + struct.pack("!qIIII", 0, 0, 0, 0, 0)


def send_empty_feedback(conninfo: str, slot: str, lsn: str) -> None:
    """Send empty hot standby feedback to a replication slot, which clears the slot's xmin.

    No flush position is sent, so the slot keeps its WAL.
    """
    start = sql.SQL("START_REPLICATION SLOT {} PHYSICAL ").format(sql.Identifier(slot)).as_bytes() + lsn.encode()
    with psycopg.connect(conninfo, replication="database", autocommit=True) as connection:
        stream = connection.pgconn
        stream.nonblocking = 0
        if stream.exec_(start).status == psycopg.pq.ExecStatus.COPY_BOTH:
            stream.put_copy_data(EMPTY_FEEDBACK)
            stream.put_copy_end()
            while stream.get_copy_data(0)[0] >= 0:  # the server ends its stream once it has read ours
                continue
        stream.finish()


def clear_inactive_slot_xmins(conninfo: str, grace: float = GRACE_SECONDS) -> list[str]:
    """Clear the xmin of each slot whose replica is absent; return the names of these slots."""
    with psycopg.connect(conninfo, autocommit=True) as connection:
        before = {slot for slot, _ in connection.execute(PINNING)}
        time.sleep(grace if before else 0)
        absent = {slot: lsn for slot, lsn in connection.execute(PINNING).fetchall() if slot in before}
    for slot, lsn in absent.items():
        send_empty_feedback(conninfo, slot, lsn)
    return list(absent)


if __name__ == "__main__":
    for name in clear_inactive_slot_xmins(sys.argv[1]):
        print(f"the replica of slot {name} is absent: vacuum no longer keeps rows for it")
