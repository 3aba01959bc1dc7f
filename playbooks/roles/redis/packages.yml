---
only_with: redis
debian: [python3-redis, redis-tools]
