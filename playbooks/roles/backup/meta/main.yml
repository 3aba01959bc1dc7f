---
galaxy_info:
  role_name: backup
  author: govcloud
  description: Database backups in another city
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
