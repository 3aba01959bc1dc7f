---
argument_specs:
  main:
    short_description: A department's managed application
    options:
      application_name: {type: str, required: true, description: The application's name in the cloud.}
      application_single_instance: {type: bool, required: true, description: Whether only the holder of the lease runs the program.}
      application_instance: {type: dict, required: true, description: "This host's names, address and ports, and the readiness check."}
      application_program: {type: dict, required: true, description: "Packages, artifacts, files (in Base64), user, units, containers, hooks and jobs."}
      application_needs: {type: list, elements: dict, required: true, description: "The needs, without their secrets."}
      application_dr_databases: {type: list, elements: str, required: true, description: The addresses of the first database's servers at DR sites.}
      application_upstreams: {type: list, elements: dict, required: true, description: The ports of the local HAProxy and their servers.}
      application_peers: {type: list, elements: dict, required: true, description: The application's other hosts.}
      application_drain_seconds: {type: int, required: true, description: How long an instance keeps serving after its health check begins to fail.}
      application_needs_timeout: {type: int, required: true, description: How many seconds a deployment waits for what the application needs.}
