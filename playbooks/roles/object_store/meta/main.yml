---
galaxy_info:
  role_name: object_store
  author: govcloud
  description: A replicated S3 store
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
