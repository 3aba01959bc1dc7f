---
debian: [nginx-light]
