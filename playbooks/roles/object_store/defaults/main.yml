---
object_store_reserve_percent: 5
object_store_databases: []
object_store_quotas: {}
object_store_history: {}
object_store_folder_accounts: []
