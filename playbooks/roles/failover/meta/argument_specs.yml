---
argument_specs:
  main:
    short_description: Unattended failover within seconds
    options:
      failover_clusters:
        type: list
        elements: dict
        required: true
        description: The clusters that this host observes; if there are none, the agent is stopped
        options:
          scope: {type: str, required: true, description: Name of the Patroni cluster}
          databases: {type: list, elements: dict, required: true, description: "Its hosts: name, address, site"}
          etcd: {type: list, elements: dict, required: true, description: "Its etcd members: name, address, site"}
      failover_timings: {type: dict, description: "ping_interval_seconds, lost_after_pings and etcd_timeout_seconds"}
      failover_stall_cluster:
        type: dict
        description: On a database host, its cluster as in failover_clusters; if it is empty, stalls are only reported
