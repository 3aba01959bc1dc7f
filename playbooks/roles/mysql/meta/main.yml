---
galaxy_info:
  author: govcloud
  description: MySQL with Group Replication
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
