---
argument_specs:
  main:
    short_description: The example web service for electronic certificates
    options:
      app_service: {type: str, required: true, description: The service's name.}
      app_host: {type: str, required: true, description: The host's name.}
      app_address: {type: str, required: true, description: The address to serve at.}
      app_site: {type: str, required: true, description: The site that is printed on receipts issued here.}
      app_port: {type: int, default: 443, description: HTTPS port.}
      app_health_port: {type: int, default: 8080, description: "Plain HTTP port, only for the health check."}
      app_serves: {type: bool, default: true, description: "False at a DR site, where the health check reports standby while there is no writable primary."}
      app_database: {type: str, required: true, description: The database.}
      app_database_user: {type: str, required: true, description: Its owner.}
      app_database_password: {type: str, required: true, description: The owner's password; secret.}
      app_entrances:
        type: list
        elements: dict
        required: true
        description: Proxies in front of the primary, in the order they are tried.
        options:
          site: {type: str, required: true, description: Its site.}
          name: {type: str, required: true, description: Its host.}
          address: {type: str, required: true, description: Its address.}
          port: {type: int, required: true, description: Its port to the primary.}
      app_request_seconds: {type: int, default: 4, description: "The longest a request waits for the database."}
      app_drain_seconds: {type: int, default: 4, description: "How long a stopping instance keeps serving: the DNS check interval plus the TTL."}
      app_connections: {type: int, default: 8, description: The maximum number of database connections per instance.}
      app_scans: {type: dict, default: {}, description: "Where scans are kept: bucket, access_key, endpoints (nearest first). Empty: no scans are accepted."}
      app_scans_secret: {type: str, default: "", description: The secret key for that bucket; secret.}
