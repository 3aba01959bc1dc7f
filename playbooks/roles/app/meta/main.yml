---
galaxy_info:
  role_name: app
  author: govcloud
  description: The example web service for electronic certificates
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
