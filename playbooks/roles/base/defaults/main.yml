---
base_machine: ""
base_groups: []
base_fences: {}
base_platform_ports: []
base_platform_addresses: []
base_log_certificates: {}
base_clock_limit_seconds: 5
base_floating_networks: []
base_time_servers: []
base_initial_time_servers: []
base_management_here: []
base_journal_max: 200M
base_targets: []
base_targets_every_seconds: 30
base_pings: 3
base_ssh_keys: []
base_ssh_revoked: []
