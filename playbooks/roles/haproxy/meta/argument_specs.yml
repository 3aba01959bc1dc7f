---
argument_specs:
  main:
    short_description: The site's database proxy
    options:
      haproxy_site: {type: str, required: true, description: Site of this host}
      haproxy_address: {type: str, required: true, description: Address that clients connect to}
      haproxy_clusters:
        type: list
        elements: dict
        required: true
        description: The database services
        options:
          service: {type: str, required: true, description: Name of the service}
          write_port: {type: int, required: true, description: Port to the primary}
          read_port: {type: int, required: true, description: Port to the replicas}
          connections: {type: int, required: true, description: Client connections that each server accepts}
          pool_port: {type: int, description: Port to the connection pooler of the primary}
          pool_clients: {type: int, description: Clients that the pooler accepts}
          health_path: {type: str, description: Path on the status port that answers 200 while writes are routed}
          city_scope: {type: str, description: Cluster of the active sites}
          city: {type: list, elements: dict, description: "Its nodes: name, address, site"}
          city_etcd: {type: list, elements: dict, description: "Its etcd: name and address of each member"}
          dr: {type: list, elements: dict, description: "Standby clusters: scope, name, address, site, etcd"}
          members: {type: list, elements: dict, description: "Instead of the clusters, the members of a group: name and address"}
          port: {type: int, description: Port of those members}
          check_port: {type: int, description: Port on which a member's agent says whether it serves}
      haproxy_stats_port: {type: int, description: Port of the status page}
      haproxy_management: {type: list, elements: str, description: Networks that may see the status page}
      haproxy_agent_port: {type: int, description: Loopback port of the lease agent}
      haproxy_agent_interval_ms: {type: int, description: Interval of lease reads and agent checks}
      haproxy_lease_seconds: {type: float, description: How long an etcd member may take to answer}
      haproxy_maxconn: {type: int, description: Maximum number of concurrent connections}
      haproxy_spare_connections: {type: int, description: Connections that a port admits beyond the limit of its servers}
      haproxy_pooler_port: {type: int, description: Port of PgBouncer on the database hosts}
      haproxy_read_lag: {type: str, description: Lag beyond which a replica is not read from}
      haproxy_idle: {type: str, description: Idle timeout of a connection}
      haproxy_rest_port: {type: int, description: Port of Patroni's REST interface}
      haproxy_postgresql_port: {type: int, description: Port of PostgreSQL}
      haproxy_wait_seconds: {type: int, description: How long to wait for a route to the primary}
