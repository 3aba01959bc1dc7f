---
argument_specs:
  main:
    short_description: The base system of every host
    options: &options
      base_host: {type: str, required: true, description: The host's name.}
      base_address: {type: str, required: true, description: The host's address.}
      base_hosts:
        type: list
        elements: dict
        required: true
        description: Every service host of the cloud, for /etc/hosts.
        options: &named
          name: {type: str, required: true, description: The host's name.}
          address: {type: str, required: true, description: Its address.}
      base_repositories:
        type: list
        elements: dict
        required: true
        description: Where packages come from, the nearest first.
        options:
          site: {type: str, required: true, description: Its site.}
          name: {type: str, required: true, description: Its host.}
          url: {type: str, required: true, description: Its address for apt and pip.}
      base_groups:
        type: list
        elements: dict
        default: []
        description: User groups on the hosts by duty.
        options:
          name: {type: str, required: true, description: The group.}
          duty: {type: str, required: true, choices: [operate, supervise, use], description: The group's level of access.}
          parties: {type: list, elements: str, default: [], description: The parties that belong to the group.}
      base_floating_networks: {type: list, elements: str, default: [], description: Floating IP ranges of hosts.}
      base_networks: {type: list, elements: str, default: [], description: Networks of the cloud.}
      base_management: {type: str, default: "", description: The network operators come from.}
      base_management_here: {type: list, elements: str, default: [], description: Operator networks that apply only to this site.}
      base_fences: {type: dict, default: {}, description: "The fence against each other site: nftables rules by table."}
      base_platform_ports: {type: list, elements: int, default: [], description: Ports that applications must not reach.}
      base_platform_addresses: {type: list, elements: str, default: [], description: The hosts that may reach them.}
      base_log_ca: {type: str, description: "The CA certificate (PEM) that only log receivers trust."}
      base_log_certificates: {type: dict, default: {}, description: "The log shipping certificate (PEM) of each host that has no client certificate."}
      base_ca: {type: str, required: true, description: The cloud's CA certificate (PEM).}
      base_tls: {type: dict, required: true, description: "Certificate and key (PEM) by host name; secret."}
      base_clock_limit_seconds: {type: int, default: 5, description: How far a host's clock may be off.}
      base_time_servers: {type: list, elements: str, default: [], description: Time servers outside the cloud.}
      base_initial_time_servers: {type: list, elements: str, default: [], description: Time servers that only set a new host's clock.}
      base_journal_max: {type: str, default: 200M, description: The journal's disk space limit.}
      base_targets:
        type: list
        elements: dict
        default: []
        description: One host of each other site, to measure the round-trip time.
        options:
          site: {type: str, required: true, description: The site.}
          address: {type: str, required: true, description: The address of a host at that site.}
          declared_ms: {type: float, required: true, description: The best round trip the links allow.}
      base_targets_every_seconds: {type: int, default: 30, description: How often round trips are measured.}
      base_pings: {type: int, default: 3, description: Pings per measurement; the fastest counts.}
      base_ssh_keys: {type: list, elements: str, description: Public keys that may log in besides the server's key pair}
      base_ssh_revoked: {type: list, elements: str, description: Public keys that are refused}
      base_machine: {type: str, description: "The processor architecture, as `uname -m` prints it"}
      base_release: {type: dict, required: true, description: "Debian's suite, the version, package and paths of its PostgreSQL, and its folder in the bundle"}
  identity:
    short_description: Only names and certificates, which a repository needs before it can serve
    options: *options
