---
argument_specs:
  main:
    short_description: Redis with Sentinel
    options:
      redis_members: {type: list, elements: str, required: true, description: "The address of each host, those at active sites first."}
      redis_caches: {type: list, elements: dict, required: true, description: "Name, port, memory_mb and optional keyspace_events of each cache."}
      redis_databases: {type: list, elements: str, required: true, description: The addresses of the database servers at this site.}
