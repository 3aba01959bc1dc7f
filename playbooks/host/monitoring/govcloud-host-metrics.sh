#!/bin/sh
# Writes where the exporter reads it: release, host package, packages, the end of the certificates, and whether the clock has a source.
set -eu
out=/run/govcloud-metrics/govcloud_host.prom
link=/var/lib/prometheus/node-exporter/govcloud_host.prom
[ -d "${out%/*}" ] || install -d -m 755 "${out%/*}"
. /etc/os-release

ends() {
    day=$(openssl x509 -noout -enddate -in "/etc/govcloud/tls/$1.crt")
    echo "govcloud_certificate_expiry_timestamp_seconds{certificate=\"$1\"} $(date -d "${day#*=}" +%s)"
}

# Reading the packages and certificates is most of this script's cost, so it is repeated only when they have changed.
kept=${out%/*}/host-inputs
inputs="# $(stat --printf '%i %s %y ' /var/lib/dpkg/status /etc/govcloud/tls/host.crt /etc/govcloud/tls/ca.crt)"
if [ "$(head -n 1 "$kept" 2>/dev/null)" != "$inputs" ]; then
    {
        echo "$inputs"
        dpkg-query -W -f '${db:Status-Status} ${Package} ${Version}\n' |
            awk '$1 !~ /^(config-files|not-installed)$/ && !seen[$2]++ {
                print "govcloud_package_info{package=\"" $2 "\",version=\"" $3 "\"} 1" }'
        ends host
        ends ca
    } >"$kept.$$"
    mv "$kept.$$" "$kept"
fi
read -r version </usr/local/lib/govcloud/VERSION

{
    cat "$kept"
    echo "govcloud_release_info{release=\"$VERSION_CODENAME\"} 1"
    echo "govcloud_host_package_info{version=\"$version\"} 1"
    if [ -e /var/lib/govcloud/patch.json ] || [ -e /run/reboot-required ]; then echo "govcloud_patch_unfinished 1"; fi
    # Stratum 13 is what the repositories announce on their own. Where chrony does not run, nothing is said.
    declared=$(grep -c '^# time_servers are declared' /etc/chrony/conf.d/govcloud.conf || :)
    if pidof -q chronyd; then
        timeout 2 chronyc -c tracking | awk -F, -v now="$(date +%s)" -v declared="$declared" 'NF > 4 {
            print "govcloud_time_source{declared=\"" declared "\"} " ($3 > 0 && $3 < 13 && now - $4 < 10800) }'
    fi
} >"$out.$$"
mv "$out.$$" "$out"
[ -L "$link" ] || ln -sf "$out" "$link"
