---
galaxy_info:
  role_name: telemetry
  author: govcloud
  description: Ships the journal to the monitoring servers and exports the metrics of PostgreSQL
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
