---
galaxy_info:
  role_name: repository
  author: govcloud
  description: Serves packages and wheels to the cloud
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
