---
argument_specs:
  main:
    short_description: Prometheus, Alertmanager and a store for the logs of all hosts
    options:
      monitoring_address: {type: str, required: true, description: The address to listen on.}
      monitoring_cloud: {type: str, required: true, description: The name of the cloud.}
      monitoring_peers: {type: list, elements: dict, required: true, description: All servers of this service.}
      monitoring_receivers: {type: dict, required: true, description: The receivers of alerts by name.}
      monitoring_remote_write: {type: dict, default: {}, description: The outside servers that get all metrics by name.}
      monitoring_owners: {type: dict, required: true, description: The services and applications of each department that has a receiver.}
      monitoring_relay_port: {type: int, default: 9095, description: The loopback port of the program that delivers alerts.}
      receiver_secrets: {type: dict, required: true, no_log: true, description: The URL or password of each receiver.}
      monitoring_targets: {type: list, elements: dict, required: true, description: Targets in the format of file discovery.}
      monitoring_names: {type: list, elements: dict, required: true, description: DNS names with their TTL and servers.}
      monitoring_links: {type: list, elements: dict, required: true, description: Declared round trips between sites.}
      monitoring_departments: {type: dict, required: true, description: The department of each host that sends logs.}
      monitoring_volume_gb: {type: int, required: true, description: The size of the data volume; 0 without one.}
      monitoring_drills: {type: list, elements: dict, default: [], description: The scheduled drills with their calendars and windows.}
      monitoring_audit_trails: {type: dict, required: true, description: The department of each folder of audit records.}
      monitoring_audit_days: {type: int, default: 186, description: How long audit records are kept.}
      monitoring_log_days: {type: int, default: 186, description: How long logs are kept.}
      monitoring_metric_days: {type: int, default: 30, description: How long metrics are kept.}
      monitoring_flows: {type: dict, description: The lag limit of each data flow in seconds.}
