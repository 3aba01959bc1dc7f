---
object_store_reserve_percent: 5
