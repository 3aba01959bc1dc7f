# Each role lists its packages in roles/<role>/packages.yml. The platforms are in topology/model/releases.py.
# Published as source only; the bundle has them as wheels.
build: [python-etcd, ydiff]
