---
galaxy_info:
  author: govcloud
  description: A member of the consensus store
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
