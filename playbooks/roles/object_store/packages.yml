---
only_with: object-store
debian: [haproxy, python3-venv, rsync]
python: ["swift>=2.38,<2.39"]
