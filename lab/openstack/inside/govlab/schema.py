"""Creates the databases of Keystone or Nova in one process; the other services each have a command for this."""

from __future__ import annotations

import importlib
import sys


def main() -> None:
    """Run `schema.py keystone|nova ETC`."""
    service, etc = sys.argv[1:3]
    sys.argv = ["govlab-schema"]
    importlib.import_module(f"govlab.{service}_schema").make(etc)


if __name__ == "__main__":
    main()
