# The platform that `govcloud bundle` fetches packages for. Each role lists its own in roles/<role>/packages.yml.
suite: bookworm
architecture: amd64
python_version: "3.11"
# Published as source only; the bundle has them as wheels.
build: [python-etcd, ydiff]
