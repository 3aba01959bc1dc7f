#!/bin/sh
# Stops `make quickstart` before it installs anything if this account or machine cannot run a lab.
[ "$(id -u)" = 0 ] && unshare --net --mount true 2>/dev/null && exit 0
cat >&2 <<'TEXT'
The lab needs root and network namespaces: use `sudo -i`, in a virtual machine or a privileged container.
Checking a design needs neither, and works on any machine with Python 3.15:
实验环境需要 root 权限和网络命名空间：请在虚拟机或特权容器中使用 `sudo -i`。
检查设计不需要这些条件，在任何装有 Python 3.15 的机器上均可执行：

    python3 -m venv ~/govcloud-env && ~/govcloud-env/bin/pip install .
    ~/govcloud-env/bin/govcloud validate topology/quanzhou.yaml
    ~/govcloud-env/bin/govcloud assess topology/quanzhou.yaml

TEXT
exit 3
