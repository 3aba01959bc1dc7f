---
galaxy_info:
  role_name: dns
  author: govcloud
  description: DNS (GSLB) for the cloud at every site
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
