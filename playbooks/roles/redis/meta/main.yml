---
galaxy_info:
  author: govcloud
  description: Redis with Sentinel
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
