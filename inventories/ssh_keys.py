"""The SSH key that replaces Nova's key pairs on service hosts after a key rotation."""

from collections.abc import Collection, Iterable

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey


def generate_ssh_key() -> str:
    key = Ed25519PrivateKey.generate()
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.OpenSSH, serialization.NoEncryption()
    ).decode()


def derive_public_key(private: str) -> str:
    """Return the authorized_keys line for a private key in OpenSSH or PEM format."""
    load = serialization.load_ssh_private_key if "OPENSSH" in private else serialization.load_pem_private_key
    public = load(private.encode(), None).public_key()
    return public.public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH).decode()


def ssh_variables(accepted: Collection[str], from_nova: Iterable[str]) -> dict[str, list[str]]:
    """Return the public keys that hosts accept and revoke; an empty string in `accepted` stands for Nova's keys."""
    return {
        "base_ssh_keys": [derive_public_key(key) for key in accepted if key],
        "base_ssh_revoked": [] if "" in accepted else sorted(map(derive_public_key, from_nova)),
    }
