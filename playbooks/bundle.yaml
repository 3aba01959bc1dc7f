# The platform that `govcloud bundle` fetches packages for. Each role lists its own in roles/<role>/packages.yml.
# Releases and their versions: topology/releases.py.
architecture: amd64
# Published as source only; the bundle has them as wheels.
build: [python-etcd, ydiff]
