---
galaxy_info:
  author: govcloud
  description: The audit trail of a database
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
