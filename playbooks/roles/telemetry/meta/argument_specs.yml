---
argument_specs:
  main:
    short_description: Ships the journal to the monitoring servers and exports the metrics of PostgreSQL
    options:
      telemetry_monitors: {type: list, elements: dict, required: true, description: Names and addresses of the monitoring servers.}
      telemetry_postgresql: {type: bool, required: true, description: Whether the host runs a database.}
