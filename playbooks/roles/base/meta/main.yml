---
galaxy_info:
  role_name: base
  author: govcloud
  description: What every host of the cloud has
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
