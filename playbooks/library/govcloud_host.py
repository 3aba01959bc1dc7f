"""What `ansible-doc` shows for the action `govcloud_host`, which also takes its options from here."""

DOCUMENTATION = """
module: govcloud_host
author: govcloud maintainers
short_description: Bring a host's packages, folders, files and systemd units to a desired state
description:
  - Applies the options in one SSH call, from the packages to the units. A restart that is interrupted is repeated by
    the next run.
  - C(--diff) shows the changed files and the restarts that follow. Of a file that not every user may read, it shows
    only the line numbers.
  - With C(throttle) set to 1, the hosts of a service change one at a time, and none changes after one has failed.
  - On a host of a cloud, the play must begin with C(govcloud_lock).
options:
  release: {type: str, default: "", description: Fail unless the host runs this Debian release.}
  machine: {type: str, default: "", description: Fail unless the host has this processor architecture.}
  host_package: {type: bool, default: false, description: First install govcloud's own programs.}
  packages: {type: list, elements: str, default: [], description: Debian packages to install if they are missing.}
  folders:
    type: list
    elements: dict
    default: []
    description: Each has a C(path), and optionally C(owner), C(group), C(mode), and C(whole) for a recursive owner.
  files:
    type: list
    elements: dict
    default: []
    description:
      - Each has a C(path) and C(content), and optionally C(owner), C(group) and C(mode).
      - C(once) keeps an existing file. C(check) is a command that validates the new file, whose path replaces C(%s).
      - A change runs the command C(run), and restarts the unit C(restart).
  exact: {type: list, elements: path, default: [], description: Folders from which all other files are deleted.}
  serve:
    type: dict
    default: {}
    description: Units to enable and start, each with the files and folders whose change restarts it. A program of the
      host package includes all the code that it imports.
  retire: {type: list, elements: str, default: [], description: Units to disable if an earlier run started them.}
"""
EXAMPLES = """
- name: Configure and run the DNS server, one host at a time
  govcloud_host:
    packages: [pdns-server]
    files: [{path: /etc/powerdns/pdns.conf, content: "{{ lookup('govcloud_template', 'pdns.conf.j2') }}"}]
    serve: {pdns: [/etc/powerdns/pdns.conf]}
  throttle: 1
"""
RETURN = """
changes: {type: list, returned: success, description: The changed packages and paths and the actions on units.}
"""
