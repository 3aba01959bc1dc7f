---
object_store_reserve_percent: 5
object_store_databases: []
object_store_quotas: {}
