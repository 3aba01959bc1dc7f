---
audit_engine: ""
audit_owners: {}
