---
galaxy_info:
  role_name: monitoring
  author: govcloud
  description: Prometheus, Alertmanager and a store for the logs of all hosts
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
