"""Host keys are parsed from console output and stored in a known_hosts file."""

import base64
from pathlib import Path

from inventories.hostkeys import BEGIN, END, HostKeys, KnownHosts, parse_host_keys


def key(seed: int, kind: str = "ssh-ed25519") -> str:
    """Return a key line as sshd makes it."""
    name = kind.encode()
    data = len(name).to_bytes(4) + name + (32).to_bytes(4) + bytes([seed]) * 32
    return f"{kind} {base64.b64encode(data).decode()}"


def block(*lines: str) -> str:
    """Return a console's block of keys."""
    return "\r\n".join([BEGIN, *lines, END, ""])


def test_parse_reads_the_keys_of_a_console_block() -> None:
    """Comments and line endings are not part of a key."""
    text = f"[  12.3] boot\r\n{block(key(1) + ' root@host', key(2, 'ssh-rsa') + ' root@host')}login:"

    assert parse_host_keys(text) == (key(1), key(2, "ssh-rsa"))


def test_parse_reads_the_last_block_after_a_second_boot() -> None:
    """A rebuilt server prints its new keys after the old ones."""
    assert parse_host_keys(block(key(1)) + "reboot\n" + block(key(2))) == (key(2),)


def test_parse_ignores_an_incomplete_block() -> None:
    """The last complete block counts, if there is one."""
    assert parse_host_keys(block(key(1)) + BEGIN + "\n" + key(2)) == (key(1),)
    assert parse_host_keys(BEGIN + "\n" + key(2)) == ()
    assert parse_host_keys("no keys here") == ()


def test_parse_ignores_invalid_key_lines() -> None:
    """A line is invalid if its data has another key type, is truncated, or is not base64."""
    other = key(1).replace("ssh-ed25519", "ssh-rsa")
    split = key(2)[:30] + "\n" + key(2)[30:]

    assert parse_host_keys(block(other, split, "ssh-ed25519 AAAA; rm -rf /")) == ()


def test_keys_of_a_new_server_replace_those_of_the_old_one(tmp_path: Path) -> None:
    """An address has the keys of only one server."""
    known = KnownHosts(tmp_path / "known_hosts")
    known.store([HostKeys("db-1", "10.0.0.2", "old", (key(1),)), HostKeys("db-2", "10.0.0.3", "two", (key(3),))])

    known.store([HostKeys("db-1", "10.0.0.2", "new", (key(2),))])

    assert (tmp_path / "known_hosts").read_text(encoding="utf-8").splitlines() == [
        f"10.0.0.2 {key(2)} db-1 new",
        f"10.0.0.3 {key(3)} db-2 two",
    ]
    assert (tmp_path / "known_hosts").stat().st_mode & 0o777 == 0o600


def test_reused_address_forgets_the_previous_host(tmp_path: Path) -> None:
    """The old host name is removed from the file."""
    known = KnownHosts(tmp_path / "known_hosts")
    known.store([HostKeys("db-1", "10.0.0.2", "one", (key(1),))])

    known.store([HostKeys("app-1", "10.0.0.2", "two", (key(2),))])

    assert list(known.read()) == ["app-1"]


def test_host_is_unknown_only_if_it_is_new_or_its_server_changed(tmp_path: Path) -> None:
    """A server prints its keys only once, so a changed address alone must not require them again."""
    known = KnownHosts(tmp_path / "known_hosts")
    known.store([HostKeys(name, f"10.0.0.{n}", "id", (key(n),)) for n, name in enumerate(("a", "b", "c"), 1)])

    wanted = {"a": ("10.0.0.1", "id"), "b": ("10.0.0.2", "other"), "c": ("10.0.0.9", "id"), "d": ("10.0.0.4", "id")}
    assert known.find_unknown(wanted) == ("b", "d")


def test_keys_follow_a_server_to_its_new_address(tmp_path: Path) -> None:
    """Ssh looks keys up by address; the keys of a re-created server are not moved."""
    known = KnownHosts(tmp_path / "known_hosts")
    known.store([HostKeys("a", "10.0.0.1", "id", (key(1),)), HostKeys("b", "10.0.0.2", "old", (key(2),))])

    known.update_addresses({"a": ("10.0.0.9", "id"), "b": ("10.0.0.8", "new")})

    assert {host: (keys.address, keys.keys) for host, keys in known.read().items()} == {
        "a": ("10.0.0.9", (key(1),)),
        "b": ("10.0.0.2", (key(2),)),
    }
