#!/bin/sh
# Installs missing test dependencies from Debian, PyPI and conda-forge, without configuring or starting any server.
set -eu
tools=$PWD/.venv/tools # tests/conftest.py puts it on PATH
PATH=$PATH:/usr/sbin:$tools
has() {
    for name; do command -v "$name" >/dev/null && return; done
    return 1
}
apt_get() {
    DEBIAN_FRONTEND=noninteractive timeout 600 apt-get -qq -o Acquire::Retries=3 -o DPkg::Lock::Timeout=120 \
        -o APT::Install-Recommends=false -o APT::Sandbox::User=root "$@" >/dev/null
}

# The programs that Debian lacks, each with its package and checksum.
CONDA_PROGRAMS='minio minio-server-2025.01.20.14.49.07-hbcca054_1 64ec235861580506d91aea596e7459afe2587322567246a35b247318606db43b
actionlint actionlint-1.7.12-h8bc977c_0 1fff5ee0d83045ef90104ca83f52b4c44feb4ab2036fc7903fe9733f50721209'
needs_conda() {
    ! { has minio && has actionlint; } && [ "$(uname -sm)" = "Linux x86_64" ]
}
# A conda package is a zip file around a tar archive, so unpacking it needs no conda client.
install_from_conda() (
    download=$(mktemp -d)
    trap 'rm -rf "$download"' EXIT
    cd "$download"
    echo "$CONDA_PROGRAMS" | while read -r program package sha256; do
        has "$program" && continue
        echo "getting $program for the tests from conda-forge" >&2
        curl -fsSL --retry 3 --max-time 600 -o package.conda "https://conda.anaconda.org/conda-forge/linux-64/$package.conda"
        echo "$sha256  package.conda" | sha256sum --check --quiet
        unzip -p package.conda "pkg-$package.tar.zst" | tar --zstd -x "bin/$program"
        install -D "bin/$program" "$tools/$program"
    done
)

# The tests of the object store run the version of Swift that its hosts get.
swift_lock=playbooks/locks/object_store.txt
if ! cmp -s "$swift_lock" "$tools/swift/lock.txt"; then
    echo "getting Swift for the tests from PyPI" >&2
    .venv/bin/uv venv -q --clear --python .venv/bin/python "$tools/swift"
    timeout 600 .venv/bin/uv pip install -q --compile-bytecode --python "$tools/swift/bin/python" -r "$swift_lock"
    cp "$swift_lock" "$tools/swift/lock.txt"
fi

installed='' unpacked=''
has systemd-analyze || installed="$installed systemd"
has ip || installed="$installed iproute2"
has curl || installed="$installed curl"
has nft || installed="$installed nftables"
has s3fs || installed="$installed s3fs"
has rsync || installed="$installed rsync"
has xz || installed="$installed xz-utils"
has mkfs.xfs || installed="$installed xfsprogs"
has initdb /usr/lib/postgresql/*/bin/initdb || installed="$installed postgresql"
ls /usr/share/postgresql/*/extension/postgis.control >/dev/null 2>&1 || installed="$installed postgresql-postgis"
has chromium-headless-shell chromium chromium-browser google-chrome chrome || installed="$installed chromium-headless-shell"
has sysbench || installed="$installed sysbench"
has shellcheck || installed="$installed shellcheck"
has pre-commit || installed="$installed pre-commit"
# These packages are only unpacked, because installing them would enable their services.
has promtool || unpacked="$unpacked prometheus"
has prometheus-blackbox-exporter || unpacked="$unpacked prometheus-blackbox-exporter"
has etcd || unpacked="$unpacked etcd-server"
has pgbackrest || unpacked="$unpacked pgbackrest"
has pgbouncer || { unpacked="$unpacked pgbouncer" installed="$installed libevent-2.1-7 libc-ares2"; }
# The schemas of these applications test migrations.
[ -e "$tools/schemas/schema.sql.gz" ] || unpacked="$unpacked zabbix-server-pgsql"
[ -e "$tools/schemas/pgsnapshot_schema_0.6.sql" ] || unpacked="$unpacked osmosis"
if needs_conda; then
    has unzip || installed="$installed unzip"
    has zstd || installed="$installed zstd"
    [ -e /etc/ssl/certs/ca-certificates.crt ] || installed="$installed ca-certificates"
fi
if [ -z "$installed$unpacked" ]; then
    if needs_conda; then install_from_conda; fi
    exit 0
fi
if [ "$(id -u)" != 0 ] || ! has apt-get; then
    echo "some tests need these Debian packages, which only root can get:$installed$unpacked" >&2
    exit 0
fi

echo "getting Debian packages for the tests:$installed$unpacked" >&2
folder=$(mktemp -d) no_cluster=/etc/postgresql-common/createcluster.d/govcloud-tests.conf
trap 'rm -rf "$folder" "$no_cluster"' EXIT
apt_get update
case $installed in *postgresql*)
    apt_get install postgresql-common
    mkdir -p "${no_cluster%/*}"
    echo "create_main_cluster = false" >"$no_cluster"
    ;;
esac
# shellcheck disable=SC2086  # a list of package names
[ -z "$installed" ] || apt_get install $installed
mkdir -p "$tools"
cd "$folder"
for package in $unpacked; do
    apt_get download "$package"
    dpkg-deb --extract "$package"_*.deb .
done
for schema in usr/share/zabbix-server-pgsql/*.sql.gz usr/share/doc/osmosis/examples/pgsnapshot_schema_0.6.sql; do
    [ ! -e "$schema" ] || install -D -m 644 -t "$tools/schemas" "$schema"
done
for program in usr/bin/promtool usr/bin/prometheus-blackbox-exporter usr/bin/etcd usr/bin/pgbackrest usr/sbin/pgbouncer; do
    [ ! -e "$program" ] || install "$program" "$tools"
done
if needs_conda; then install_from_conda; fi
