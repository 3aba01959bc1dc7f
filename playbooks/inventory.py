#!/usr/bin/env python3
"""The dynamic inventory of the topology that GOVCLOUD_TOPOLOGY names."""

import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from playbooks.controller.plugin_processes import build_python_command

if __name__ == "__main__":
    if topology := os.environ.get("GOVCLOUD_TOPOLOGY"):
        argv = [*build_python_command("govcloud"), "inventory", topology, *sys.argv[1:]]
        os.execv(argv[0], argv)  # noqa: S606 - govcloud leaves the SSH keys for its parent, which must be Ansible
    # This is not a failure, because ansible-lint and --syntax-check need no hosts.
    print("no hosts: set GOVCLOUD_TOPOLOGY / 没有主机：请设置 GOVCLOUD_TOPOLOGY", file=sys.stderr)
    print('{"_meta": {"hostvars": {}}}')
