---
argument_specs:
  main:
    short_description: The audit trail of a database
    options:
      audit_engine: {type: str, default: "", description: "postgresql or mysql; empty if the service sets `audit: false`."}
      audit_owners: {type: dict, default: {}, description: The database of each account that owns one.}
