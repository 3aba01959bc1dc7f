---
galaxy_info:
  role_name: base
  author: govcloud
  description: The base system of every host
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
