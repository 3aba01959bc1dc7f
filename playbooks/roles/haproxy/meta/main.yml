---
galaxy_info:
  author: govcloud
  description: The site's way to the databases
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
