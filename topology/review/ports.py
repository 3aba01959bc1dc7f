"""The default ports of databases, middleware and admin tools, which must not be open to everyone."""

from collections.abc import Iterable

from topology.model import Opening


def _index_by_port(ports_by_product: dict[str, tuple[int, ...]]) -> dict[int, str]:
    return {port: product for product, ports in ports_by_product.items() for port in ports}


DATABASE_PORTS = _index_by_port({
    "Cassandra": (9042,), "ClickHouse": (8123,), "CouchDB": (5984,), "Dameng": (5236,), "Db2": (50000,),
    "Doris or StarRocks": (9030,), "Elasticsearch": (9200, 9300), "GBase": (5258, 9088), "HBase": (16000, 16020),
    "HighGo": (5866,), "InfluxDB": (8086,), "Kingbase": (54321,), "MongoDB": (27017, 27018, 27019),
    "MySQL": (3306, 3307, 33060), "Neo4j": (7687,), "OceanBase": (2881, 2882, 2883), "openGauss": (15400, 26000),
    "Oracle": (1521, 1522), "PgBouncer": (6432,), "PostgreSQL": (5432, 5433), "ShenTong": (2003,),
    "SQL Server": (1433,), "TDengine": (6030, 6041), "TiDB": (4000, 20160), "Xugu": (5138,), "YashanDB": (1688,),
})  # fmt: skip
MIDDLEWARE_PORTS = _index_by_port({
    "ActiveMQ": (61616,), "AJP": (8009,), "Consul": (8300, 8500), "Dubbo": (20880,), "etcd": (2379, 2380),
    "Eureka": (8761,), "FastDFS": (22122, 23000), "FTP": (20, 21), "HDFS": (8020, 9870, 50070), "Java RMI": (1099,),
    "Kafka": (9092,), "memcached": (11211,), "MinIO or ClickHouse": (9000,), "Nacos": (7848, 8848, 9848, 9849),
    "NFS": (111, 2049), "Patroni": (8008,), "RabbitMQ": (4369, 5672, 25672), "Redis": (6379, 6380, 16379, 26379),
    "RocketMQ": (9876, 10909, 10911, 10912), "rsync": (873,), "iSCSI": (3260,), "ZooKeeper": (2181, 2888, 3888),
})  # fmt: skip
ADMIN_PORTS = _index_by_port({
    "Docker": (2375, 2376, 2377), "JDWP": (5005,), "kubelet": (10250, 10255), "Kubernetes API": (6443,),
    "libvirt": (16509,), "RDP": (3389,), "RPC": (135,), "rsh": (512, 513, 514), "SaltStack": (4505, 4506),
    "SMB": (139, 445), "SSH": (22, 2222), "Telnet": (23,), "VNC": (5900, 5901, 5902, 5903), "WinRM": (5985, 5986),
    "TongWeb console": (9060,), "GlassFish console": (4848,), "JBoss console": (9990,),
    "RabbitMQ console": (15672,), "ActiveMQ console": (8161,),
})  # fmt: skip
CONSOLE_PORTS = _index_by_port({
    "Alertmanager": (9093,), "BT panel or Apache Druid": (888, 8888), "Grafana": (3000,), "Kibana": (5601,),
    "LDAP": (389, 636), "MinIO console": (9001,), "node exporter": (9100,), "Prometheus": (9090,), "Solr": (8983,),
    "WebLogic": (7001, 7002), "XXL-JOB": (9999,), "YARN": (8088,), "Zabbix": (10050, 10051),
    "Webmin or Hive": (10000,), "X11": (6000,),
})  # fmt: skip
"""Console ports that must not be public, but may be open to a zone because of their other legitimate uses."""
UDP_PORTS = _index_by_port({
    "IPMI": (623,), "memcached": (11211,), "NetBIOS": (137, 138), "NFS": (111, 2049), "RDP": (3389,), "SNMP": (161,),
    "SQL Server": (1434,), "SSDP": (1900,), "TFTP": (69,),
})  # fmt: skip
_INTERNAL_TCP_PORTS = DATABASE_PORTS | MIDDLEWARE_PORTS | ADMIN_PORTS


def find_department_only_product(opening: Opening) -> str | None:
    """Return the product, such as MySQL, if an ingress rule's port should stay within a department; otherwise None."""
    return (_INTERNAL_TCP_PORTS if opening.protocol == "tcp" else UDP_PORTS).get(opening.port)


def find_non_public_product(opening: Opening) -> str | None:
    """Return the product, such as Grafana, if an ingress rule's port must not be open to the internet; else None."""
    return find_department_only_product(opening) or (
        CONSOLE_PORTS.get(opening.port) if opening.protocol == "tcp" else None
    )


def find_non_public_port(protocol: str, ranges: Iterable[tuple[int, int]]) -> tuple[int, str] | None:
    """Return the first port in these ranges that must not be open to the internet, with its product, or None."""
    products = sorted((CONSOLE_PORTS | _INTERNAL_TCP_PORTS if protocol == "tcp" else UDP_PORTS).items())
    return next(((port, name) for first, last in ranges for port, name in products if first <= port <= last), None)


def find_database_product(openings: tuple[Opening, ...]) -> str | None:
    """Return the database product that servers with these ingress rules run, if any."""
    return next(
        (DATABASE_PORTS[one.port] for one in openings if one.protocol == "tcp" and one.port in DATABASE_PORTS), None
    )
