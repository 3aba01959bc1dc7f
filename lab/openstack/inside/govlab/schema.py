"""Creates the databases of Keystone or Nova in one process. The other services use their own migration commands."""

from __future__ import annotations

import importlib
import sys


def main() -> None:
    """Create the databases of the service named on the command line: `schema.py keystone|nova CONFIG_DIRECTORY`."""
    service, etc = sys.argv[1:3]
    sys.argv = ["govlab-schema"]
    importlib.import_module(f"govlab.{service}_schema").make(etc)


if __name__ == "__main__":
    main()
