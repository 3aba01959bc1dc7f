"""Suggests the topology's equivalent for products and terms that it does not support, such as `mysql` or `nfs`."""

import re

from govcloud.text import Text

_OWN_SERVERS = Text(
    "govcloud has no such service; let a department run it as an application, with a template and `data`",
    "govcloud 没有此类服务；可由部门作为应用自行运行，并填写模板与 `data`",
)
SECRET_ADVICE = Text(
    "a topology holds no secrets: OpenStack credentials belong in clouds.yaml, and an application declares "
    "`secret: generated` in `needs`, or `secret: given` for a value from `govcloud app secret`",
    "拓扑文件不存放密钥：OpenStack 凭据应写入 clouds.yaml；应用请在 `needs` 中声明 `secret: generated`，"
    "或声明 `secret: given` 后用 `govcloud app secret` 设置",
)
_ADVICE_BY_KEY: dict[str, tuple[tuple[str, Text], ...]] = {
    "services.kind": (
        (
            "nfs|nas|smb|cifs|samba|cephfs|glusterfs|ftp|sftp|files?|fileshare|filesystem",
            Text(
                "for shared files use kind: object-store, and give the application "
                "needs: {files: {folder: PATH, store: SERVICE}}",
                "共享文件请使用 kind: object-store，并为应用添加 needs: {files: {folder: 路径, store: 服务名}}",
            ),
        ),
        (
            (
                "oracle|sqlserver|mssql|db2|dameng|dm|kingbase(es)?|(open)?gauss(db)?|oceanbase|tidb|gbase"
                "|highgo|polardb|tdsql|mongo(db)?"
            ),
            Text(
                "the replicated databases are kind: postgresql and kind: mysql; a department runs any other as an "
                "application with `data: own-replication`",
                "有副本的数据库为 postgresql 与 mysql；其他数据库由部门作为应用自行运行，并写 `data: own-replication`",
            ),
        ),
        (
            (
                "memcached?|kafka|rocketmq|rabbitmq|activemq|mq|elasticsearch|es|nacos|zookeeper|consul"
                "|ldap|kubernetes|k8s|docker|tomcat|tongweb|weblogic|web|application"
            ),
            _OWN_SERVERS,
        ),
    ),
    "openings.protocol": (
        ("icmp|ping|any|all|both", Text("write one rule for tcp and one for udp", "请为 tcp 和 udp 各写一条规则")),
    ),
    "needs.secret": (("(?!gen|giv).*", SECRET_ADVICE),),
}
_VALUE_BY_KEY: dict[str, dict[str, str]] = {
    "services.kind": {
        "postgresql": "pg|pgsql|db|database|sql|rds|patroni",
        "mysql": "mariadb|mgr|innodb|percona",
        "redis": "cache|valkey|sentinel",
        "object-store": "s3|oss|obs|cos|minio|ceph|swift|fastdfs|storage|backups?",
        "monitoring": "prometheus|grafana|zabbix|alertmanager|metrics|logs?|logging",
        "dns": "gslb|lb|slb|loadbalancer|haproxy|nginx|proxy|bind|powerdns",
        "repository": "ntp|chrony|apt|yum|mirror|nexus|repo",
    },
    "links.kind": {
        "leased": "mpls|sdh|otn|mstp|dedicated",
        "dark-fibre": "fib(re|er)|dwdm",
        "vpn": "internet|ipsec|sdwan",
    },
    "zones.kind": {"edge": "public|internet|external", "tenant": "private|internal|dmz"},
    "sites.role": {"dr": "standby|backup|passive|secondary|inactive", "active": "primary|main|master|prod(uction)?"},
    "services.sync": {"none": "async(hronous)?|false|off", "city": "sync(hronous)?|true|on|metro"},
    "openings.protocol": {"tcp": "https?|tls|ssh"},
}


def _normalise(value: object) -> str:
    """Return a value in lower case and without punctuation."""
    return re.sub(r"[-_ .]", "", str(value)[:100].lower())


def _matches(pattern: str, value: object) -> bool:
    return bool(re.fullmatch(rf"(?:{pattern})\d*", _normalise(value)))


def suggest_alternative(section: str, key: str, value: object) -> Text | None:
    """Return advice on what to write instead of an unsupported product or term, such as `kind: mysql`, or None.

    `section` is the topology section of `key`, such as `services`.
    """
    place = f"{section}.{key}"
    for valid, pattern in _VALUE_BY_KEY.get(place, {}).items():
        if _matches(pattern, value):
            return Text(f"write {key}: {valid}", f"请写 {key}: {valid}")
    return next((advice for pattern, advice in _ADVICE_BY_KEY.get(place, ()) if _matches(pattern, value)), None)
