"""Re-exports `open_secrets`, which is defined in stacks.encryption."""

from stacks.encryption import open_secrets

__all__ = ["open_secrets"]
