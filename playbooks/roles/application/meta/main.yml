---
galaxy_info:
  role_name: application
  author: govcloud
  description: A department's managed application
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
