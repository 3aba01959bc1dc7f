#!/bin/sh
# Installs missing test dependencies from Debian, PyPI and conda-forge, without configuring or starting any server.
# The tests that build Java programs run it with the argument `java`, which adds Maven and a JDK.
set -eu
umask 022 # servers run these programs under their own accounts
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

folder=$(mktemp -d) no_cluster='' background=''
trap 'wait; rm -rf "$folder" "$no_cluster"' EXIT
trap 'exit 130' INT TERM
# The downloads and the unpacking overlap with dpkg, which uses one core and mostly waits for the disk.
start_job() {
    "$@" &
    background="$background $!"
}
wait_for_jobs() {
    for job in $background; do wait "$job"; done
}

# The programs that Debian lacks, each with its package and checksum.
CONDA_PROGRAMS='minio minio-server-2025.01.20.14.49.07-hbcca054_1 64ec235861580506d91aea596e7459afe2587322567246a35b247318606db43b
actionlint actionlint-1.7.12-h8bc977c_0 1fff5ee0d83045ef90104ca83f52b4c44feb4ab2036fc7903fe9733f50721209'
# The tests run the versions of MySQL and Swift that hosts get.
MYSQL_LOCK=topology/model/mysql_packages.py SWIFT_LOCK=playbooks/locks/object_store.txt
LIST_MYSQL='import runpy, sys
for package in runpy.run_path(sys.argv[1])["PACKAGES"].items(): print(*package)'
UNPACK_MYSQL='import pathlib, sys
from playbooks.host.mysql.install import unpack_package
target, *files = map(pathlib.Path, sys.argv[1:])
for file in files: unpack_package(file, target)'
has_mysql() {
    cmp -s "$MYSQL_LOCK" "$tools/mysql/lock.txt"
}
needs_conda() {
    ! { has minio && has actionlint && has_mysql; } && [ "$(uname -sm)" = "Linux x86_64" ]
}
download_from_conda() { # PACKAGE SHA256 FILE
    curl -fsSL --retry 3 --max-time 600 --create-dirs -o "$3" "https://conda.anaconda.org/conda-forge/linux-64/$1.conda"
    echo "$2  $3" | sha256sum --check --quiet
}
# A conda package is a zip file around a tar archive, so unpacking it needs no conda client.
install_conda_programs() {
    echo "$CONDA_PROGRAMS" | while read -r program package sha256; do
        has "$program" && continue
        echo "getting $program for the tests from conda-forge" >&2
        download_from_conda "$package" "$sha256" "$folder/conda/$package"
        unzip -p "$folder/conda/$package" "pkg-$package.tar.zst" | tar --zstd -x -C "$folder/conda" "bin/$program"
        install -D "$folder/conda/bin/$program" "$tools/$program"
    done
}
install_mysql() {
    echo "getting MySQL for the tests from conda-forge" >&2
    packages=$(.venv/bin/python -c "$LIST_MYSQL" "$MYSQL_LOCK")
    echo "$packages" | while read -r package sha256; do
        download_from_conda "$package" "$sha256" "$folder/mysql/$package"
    done
    rm -rf "$tools/mysql"
    mkdir -p "$tools/mysql"
    .venv/bin/python -c "$UNPACK_MYSQL" "$tools/mysql" "$folder"/mysql/*
    cp "$MYSQL_LOCK" "$tools/mysql/lock.txt"
}
start_conda_jobs() {
    needs_conda || return 0
    start_job install_conda_programs
    has_mysql || start_job install_mysql
}
install_swift() {
    echo "getting Swift for the tests from PyPI" >&2
    eval "$(.venv/bin/python lab/indexes.py)"
    .venv/bin/uv venv -q --clear --python /usr/bin/python3 "$tools/swift"
    timeout 600 .venv/bin/uv pip install -q --compile-bytecode --python "$tools/swift/bin/python" -r "$SWIFT_LOCK"
    cp "$SWIFT_LOCK" "$tools/swift/lock.txt"
}
unpack_debian_packages() (
    mkdir -p "$tools" "$folder/debian"
    cd "$folder/debian"
    # shellcheck disable=SC2086  # a list of package names
    apt_get download $unpacked
    for package in *.deb; do dpkg-deb --extract "$package" .; done
    for schema in usr/share/zabbix-server-pgsql/*.sql.gz usr/share/doc/osmosis/examples/pgsnapshot_schema_0.6.sql; do
        [ ! -e "$schema" ] || install -D -m 644 -t "$tools/schemas" "$schema"
    done
    for program in usr/bin/prometheus usr/bin/promtool usr/bin/prometheus-alertmanager usr/bin/prometheus-blackbox-exporter usr/bin/etcd usr/bin/pgbackrest usr/sbin/pgbouncer; do
        [ ! -e "$program" ] || install "$program" "$tools"
    done
    [ ! -e usr/sbin/rsyslogd ] || install -D -t "$tools/rsyslog" usr/sbin/rsyslogd usr/lib/*/rsyslog/*.so
    # Debian's Alertmanager does not start without its templates at this path.
    templates=usr/share/prometheus/alertmanager
    [ ! -e $templates ] || install -D -m 644 -t /$templates $templates/*.tmpl
)

cmp -s "$SWIFT_LOCK" "$tools/swift/lock.txt" || start_job install_swift

prerequisites='' installed='' unpacked=''
has systemd-analyze || installed="$installed systemd"
has ip || installed="$installed iproute2"
has pgrep || installed="$installed procps"
has curl || prerequisites="$prerequisites curl"
has nft || installed="$installed nftables"
has s3fs || installed="$installed s3fs"
has rsync || installed="$installed rsync"
has xz || installed="$installed xz-utils"
has mkfs.xfs || installed="$installed xfsprogs"
has initdb /usr/lib/postgresql/*/bin/initdb || installed="$installed postgresql"
ls /usr/share/postgresql/*/extension/postgis.control >/dev/null 2>&1 || installed="$installed postgresql-postgis"
# Without a server, this leaves a pattern, which apt resolves to the release's version.
for version in /usr/lib/postgresql/*; do
    [ -e "$version/lib/pgaudit.so" ] || installed="$installed postgresql-${version##*/}-pgaudit"
done
has chromium-headless-shell chromium chromium-browser google-chrome chrome || installed="$installed chromium-headless-shell"
has sysbench || installed="$installed sysbench"
has shellcheck || installed="$installed shellcheck"
has pre-commit || installed="$installed pre-commit"
if [ "${1-}" = java ]; then
    has mvn || installed="$installed maven"
    has javac || installed="$installed default-jdk-headless"
fi
# The programs of MySQL and Redis hosts need Debian's own files. redis-tools has the server, but not its service.
has /usr/bin/restic || installed="$installed restic"
has /usr/bin/redis-check-rdb || installed="$installed redis-tools"
[ -e /usr/lib/python3/dist-packages/pymysql ] || installed="$installed python3-pymysql"
[ -e /usr/lib/python3/dist-packages/redis ] || installed="$installed python3-redis"
# These packages are only unpacked, because installing them would enable their services.
{ has prometheus && has promtool; } || unpacked="$unpacked prometheus"
has prometheus-blackbox-exporter || unpacked="$unpacked prometheus-blackbox-exporter"
has prometheus-alertmanager || unpacked="$unpacked prometheus-alertmanager"
has etcd || unpacked="$unpacked etcd-server"
has pgbackrest || unpacked="$unpacked pgbackrest"
has pgbouncer || { unpacked="$unpacked pgbouncer" installed="$installed libevent-2.1-7 libc-ares2"; }
[ -e "$tools/rsyslog/rsyslogd" ] || { unpacked="$unpacked rsyslog rsyslog-relp" installed="$installed libestr0 libfastjson4 librelp0"; }
# The schemas of these applications test migrations.
[ -e "$tools/schemas/schema.sql.gz" ] || unpacked="$unpacked zabbix-server-pgsql"
[ -e "$tools/schemas/pgsnapshot_schema_0.6.sql" ] || unpacked="$unpacked osmosis"
if needs_conda; then
    has unzip || prerequisites="$prerequisites unzip"
    has zstd || prerequisites="$prerequisites zstd"
    [ -e /etc/ssl/certs/ca-certificates.crt ] || prerequisites="$prerequisites ca-certificates"
fi

missing=$prerequisites$installed$unpacked
if [ -z "$missing" ]; then
    start_conda_jobs
elif [ "$(id -u)" != 0 ] || ! has apt-get; then
    echo "some tests need these Debian packages, which only root can get:$missing" >&2
else
    echo "getting Debian packages for the tests:$missing" >&2
    apt_get update
    case $installed in *postgresql*)
        prerequisites="$prerequisites postgresql-common"
        no_cluster=/etc/postgresql-common/createcluster.d/govcloud-tests.conf
        mkdir -p "${no_cluster%/*}"
        echo "create_main_cluster = false" >"$no_cluster"
        ;;
    esac
    [ -z "$unpacked" ] || start_job unpack_debian_packages
    # shellcheck disable=SC2086  # a list of package names
    [ -z "$prerequisites" ] || apt_get install $prerequisites
    start_conda_jobs
    # shellcheck disable=SC2086  # a list of package names
    [ -z "$installed" ] || apt_get install $installed
fi
wait_for_jobs
