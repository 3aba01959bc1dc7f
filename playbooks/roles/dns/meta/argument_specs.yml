---
argument_specs:
  main:
    short_description: DNS (GSLB) for the cloud at every site
    options:
      dns_address: {type: str, required: true, description: The address to answer at.}
      dns_domain: {type: str, required: true, description: The zone.}
      dns_ttl: {type: int, default: 5, description: "Seconds a resolver may cache the answer for a service name."}
      dns_check_interval: {type: int, default: 1, description: Seconds between two health checks of an address.}
      dns_check_timeout: {type: int, default: 2, description: Seconds until an address that does not answer is unhealthy.}
      dns_servers:
        type: list
        elements: dict
        required: true
        description: The name servers of the zone.
        options: &named
          name: {type: str, required: true, description: The host's name.}
          address: {type: str, required: true, description: Its address.}
      dns_hosts:
        type: list
        elements: dict
        description: Hosts with a name in the zone.
        options: *named
      dns_names:
        type: list
        elements: dict
        required: true
        description: Service names, each with its groups of addresses; the first group with a healthy address answers.
        options: &checked
          name: {type: str, required: true, description: The name in the zone.}
          scheme: {type: str, choices: [http, https], description: The protocol of the health check; http if omitted.}
          port: {type: int, required: true, description: The port of the health check.}
          path: {type: str, required: true, description: Its path; 200 is healthy.}
          groups: {type: list, elements: list, required: true, description: Lists of addresses.}
      dns_application_names:
        type: list
        elements: dict
        default: []
        description: DNS records of the departments' applications, and of the databases and object stores that they need.
        options: *checked
