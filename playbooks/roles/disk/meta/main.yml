---
galaxy_info:
  role_name: disk
  author: govcloud
  description: A host's data on its volume
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
