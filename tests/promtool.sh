#!/bin/sh
# Puts Prometheus' promtool into .venv/bin, for the tests of the alerts. Installing its package would start a server.
set -eu
target=$PWD/.venv/bin/promtool
if command -v promtool >/dev/null || [ -x "$target" ]; then exit 0; fi
echo "fetching promtool, of Debian's package prometheus" >&2
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
apt_get() { timeout 300 apt-get -qq -o Acquire::Retries=3 -o APT::Sandbox::User=root "$@"; }
apt_get download prometheus || { apt_get update && apt_get download prometheus; }
dpkg-deb --extract prometheus_*.deb .
install usr/bin/promtool "$target"
