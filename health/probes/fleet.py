"""Re-exports the hosts of a cloud from `inventories.fleet`."""

from inventories.fleet import Fleet, Host, HostVariables

__all__ = ["Fleet", "Host", "HostVariables"]
