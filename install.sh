#!/bin/sh
# Installs govcloud and its test dependencies into .venv. Exits immediately if nothing has changed.
set -eu
cd "$(dirname "$0")"

MEMORY_MIB=3700  # a machine with a nominal 4 GiB reports slightly less
DISK_MIB=8192
# The lab's OpenStack and the tests of host programs run on Debian's own Python.
PACKAGES="ca-certificates git openssh-client python3 python3-venv"
# Packages excluded from bytecode precompilation: govcloud imports little or nothing from them, and they are half of
# the code to compile. Modules that the tests need from them are compiled on first import.
LEFT_OUT='/(tests?|setuptools|debugpy|openstackclient|manilaclient|keystoneclient|mypyc?|ansible_test|hypothesis|_pytest|ansiblelint|black|pygments|prompt_toolkit|cmd2|wcwidth|pyparsing|ruamel|filelock|anyio|psycopg|tomlkit|xdist)/'
VERSION=$(cat .python-version)
PYTHON_FITS="import ensurepip, ssl, sys, venv; sys.exit(not sys.version.startswith('$VERSION.'))"
INSTALL_PYTHON='import asyncio, rattler, sys
async def install(version, folder):
    wanted = [f"python {version}.* *_cp" + version.replace(".", "")]  # not the free-threaded build
    packages = await rattler.solve(["conda-forge"], wanted, virtual_packages=rattler.VirtualPackage.detect())
    await rattler.install(packages, folder, show_progress=False)
asyncio.run(install(*sys.argv[1:]))'
# Run pip directly from Python's bundled wheel. It is needed only to install uv, which is faster than installing pip.
PACKED_PIP='import ensurepip, pathlib
places = pathlib.Path(ensurepip.__file__).parent / "_bundled", pathlib.Path("/usr/share/python-wheels")
print(next(wheel for place in places for wheel in place.glob("pip-*.whl")) / "pip")'
STAMP=.venv/installed
CACHE=${GOVCLOUD_CACHE:-/var/cache/govcloud}
OWN_PYTHON=$CACHE/cpython-$VERSION
# Cache of uv and compiled bytecode, shared between clones and keyed by a hash of install.sh and uv.lock.
KEPT=$CACHE/python-$(cat install.sh uv.lock | sha256sum | cut -c 1-12)

say() { printf '%s\n  %s\n' "$1" "$2" >&2; }

stop() {
    say "$1" "$2"
    exit 3
}

fingerprint() {
    printf '%s %s\n' "$PWD" "$(cat install.sh pyproject.toml uv.lock | sha256sum)"
}

up_to_date() {
    [ "$(cat "$STAMP" 2>/dev/null)" = "$(fingerprint)" ] && [ -x .venv/bin/govcloud ] && .venv/bin/python -c ''
}

# Report all unmet requirements before exiting, so that the user can fix them in one pass.
check_machine() {
    lacks=0
    if [ "$(id -u)" != 0 ]; then
        lacks=1
        say "not root: run this as root (sudo -i); the lab creates network namespaces and mounts" \
            "不是 root：请用 root 运行（sudo -i）；实验环境要建立网络命名空间和挂载"
    fi
    # shellcheck source=/dev/null
    system=$(. /etc/os-release 2>/dev/null && echo "${ID:-unknown} ${VERSION_ID:-}") || system=unknown
    if [ "$system" != "debian 12" ] || ! getconf GNU_LIBC_VERSION >/dev/null 2>&1; then
        lacks=1
        say "this system is ${system}: use Debian 12 with glibc" \
            "本机系统是 ${system}：请使用 Debian 12（glibc）"
    fi
    memory=$(awk '/^MemTotal:/ {print int($2 / 1024)}' /proc/meminfo 2>/dev/null) || memory=
    if [ "${memory:-0}" -lt "$MEMORY_MIB" ]; then
        lacks=1
        say "memory: ${memory:-unknown} MiB; at least 4 GiB is needed (is /proc mounted?)" \
            "内存：${memory:-未知} MiB；至少需要 4 GiB（/proc 是否已挂载？）"
    fi
    disk=$(df -Pm . | awk 'NR == 2 {print $4}')
    if [ ! -e "$STAMP" ] && [ "$disk" -lt "$DISK_MIB" ]; then
        lacks=1
        say "disk: $disk MiB free at $PWD; at least 8 GiB is needed" \
            "磁盘：${PWD} 处剩余 ${disk} MiB；至少需要 8 GiB"
    fi
    return "$lacks"
}

add_packages() {
    missing=
    for package in $PACKAGES; do
        dpkg-query -W -f='${Status}' "$package" 2>/dev/null | grep -q ' installed$' || missing="$missing $package"
    done
    [ -z "$missing" ] && return
    echo "installing Debian packages:$missing" >&2
    # shellcheck disable=SC2086  # a list of package names
    if ! { apt_get update && apt_get install --no-install-recommends $missing; } >"$LOG" 2>&1; then
        tail -n 5 "$LOG" >&2
        stop "apt-get could not install:$missing; check the Debian mirror in /etc/apt" \
            "apt-get 无法安装：${missing}；请检查 /etc/apt 中的 Debian 镜像"
    fi
}

apt_get() {
    DEBIAN_FRONTEND=noninteractive timeout 900 apt-get -y -q -o Acquire::Retries=3 -o DPkg::Lock::Timeout=300 "$@"
}

# Print the real path, because tests run this Python as other users, who cannot follow a link in root's home.
find_python() {
    for name in "python$VERSION" python3 "$OWN_PYTHON/bin/python3"; do
        "$name" -c "$PYTHON_FITS" 2>/dev/null && realpath "$("$name" -c 'import sys; print(sys._base_executable)')" && return
    done
    return 1
}

# Debian has no package of this version.
add_python() {
    echo "getting Python $VERSION from conda-forge" >&2
    rm -rf .venv "$OWN_PYTHON"
    /usr/bin/python3 -m venv --without-pip .venv
    add_locked py-rattler
    if ! timeout 900 .venv/bin/python -c "$INSTALL_PYTHON" "$VERSION" "$OWN_PYTHON" >"$LOG" 2>&1; then
        tail -n 5 "$LOG" >&2
        rm -rf "$OWN_PYTHON"
        stop "could not get Python $VERSION from conda-forge: install it, and put python$VERSION on PATH" \
            "无法从 conda-forge 取得 Python ${VERSION}：请自行安装，并把 python$VERSION 加入 PATH"
    fi
    # Trust the authorities that this machine trusts, such as that of a mirror or an OpenStack site.
    ln -sf /etc/ssl/certs/ca-certificates.crt "$OWN_PYTHON/ssl/cert.pem"
}

make_environment() {
    .venv/bin/python -c "$PYTHON_FITS" 2>/dev/null && return
    find_python >/dev/null || add_python
    "$(find_python)" -m venv --clear --without-pip .venv
}

unreachable() {
    tail -n 5 "$LOG" >&2
    stop "could not get the Python packages: check the index with 'pip config list', or set PIP_INDEX_URL to one this machine reaches" \
        "无法取得 Python 软件包：请用 pip config list 检查软件源，或把 PIP_INDEX_URL 设为本机可访问的软件源"
}

# Install one package with pip, accepting only files whose hashes are listed in uv.lock.
add_locked() {
    awk -v name="$1" '$1 == "name" {is_wanted = $3 == "\"" name "\""}
        is_wanted && $1 == "version" {gsub(/"/, "", $3); printf "%s==%s", name, $3}
        is_wanted && match($0, /sha256:[0-9a-f]+/) {printf " --hash=%s", substr($0, RSTART, RLENGTH)}' uv.lock >.venv/first.txt
    pip=$(.venv/bin/python -c "$PACKED_PIP")
    timeout 900 .venv/bin/python "$pip" install -q --disable-pip-version-check --require-hashes -r .venv/first.txt \
        >"$LOG" 2>&1 || unreachable
}

# uv.lock contains pypi.org URLs. Export it as names and hashes, so that it works with any configured package index.
add_python_packages() {
    uv=$KEPT/uv
    "$uv" --version >/dev/null 2>&1 || { add_locked uv && uv=.venv/bin/uv; }
    eval "$(.venv/bin/python lab/indexes.py)"
    export UV_HTTP_TIMEOUT="${UV_HTTP_TIMEOUT:-180}"
    "$uv" export -q --frozen --no-emit-project -o .venv/requirements.txt
    timeout 1800 "$uv" pip sync -q --python .venv/bin/python .venv/requirements.txt >"$LOG" 2>&1 || unreachable
    compile_packages "$PWD"/.venv/lib/python3*/site-packages
    "$uv" pip install -q --no-deps --no-build-isolation --offline --python .venv/bin/python -e . >"$LOG" 2>&1 ||
        unreachable
}

# With a cache, check the bytecode in a single process, which is much faster than starting several workers. Bytecode
# that does not match its source file is recompiled.
compile_packages() {
    if [ -d "$KEPT" ]; then
        cp -r --preserve=timestamps "$KEPT/compiled/." "$1" || true
        .venv/bin/python -m compileall -qq -x "$LEFT_OUT" "$1" || true
    else
        .venv/bin/python -m compileall -qq -j 0 -x "$LEFT_OUT" "$1" || true
        keep_packages "$1" || say "could not write the cache shared with other clones: $KEPT" "无法写入与其他克隆共用的缓存：$KEPT"
    fi
}

# Populate the cache, after removing any temporary directories that a killed run left behind.
keep_packages() {
    rm -rf "$KEPT".[0-9]*
    mkdir -p "$KEPT.$$/compiled" &&
        cp .venv/bin/uv "$KEPT.$$" &&
        (cd "$1" && find . -name '*.pyc' -exec cp --parents -t "$KEPT.$$/compiled" {} +) &&
        mv -T "$KEPT.$$" "$KEPT" || { rm -rf "$KEPT.$$" && return 1; }
}

up_to_date && exit 0
LOG=$(mktemp)
trap 'rm -f "$LOG"' EXIT
check_machine || exit 3
exec 9<.
flock -w 1800 9 || stop "another installation is running in this directory" "另一个安装程序正在使用此目录"
up_to_date && exit 0
add_packages
make_environment
add_python_packages
fingerprint >"$STAMP"
echo "installed: .venv/bin/govcloud" >&2
