"""The settings from the OpenStack install guide: one file per project, read after Debian's unmodified files."""

from pathlib import Path

from lab.openstack.config import Sections, render_ini
from lab.stock.layout import API_ADDRESS, PHYSICAL_NETWORK, REGION

KEYSTONE = f"http://{API_ADDRESS}:5000/v3"
SINGLE_WORKER = {"workers": 1}
TRANSPORT_URL = "rabbit://guest:guest@localhost:5672/"  # RabbitMQ's default account, accepted only from localhost
PRIVSEP_SUFFIXES = ("", "_namespace", "_link", "_conntrack", "_dhcp_release")
# A service given config files on the command line ignores its conf.d directory unless that is appended.
CONFIG_DIR_SNIPPET = """ours=--config-dir=/etc/$PROJECT_NAME/$PROJECT_NAME.conf.d
if [ -n "${PYARGV:-}" ]; then
    PYARGV="$PYARGV $ours"
elif [ -z "${NO_OPENSTACK_CONFIG_FILE_DAEMON_ARG:-}" ]; then
    DAEMON_ARGS="$DAEMON_ARGS $ours"
fi
"""
# The site is itself a container, so libvirt has no cgroup for its guests.
LIBVIRT = 'cgroup_controllers = []\nnamespaces = []\nremember_owner = 0\nsecurity_driver = "none"\n'
CEPH_ID = "5f0c8a52-6d1e-4b7a-9c34-0e2d7a41b9f6"
"""The ID of the Ceph cluster, and of the secret in which libvirt keeps Cinder's key."""
CEPH_CLIENT = {"fsid": CEPH_ID, "mon_host": API_ADDRESS}
CEPH = {
    **CEPH_CLIENT,
    "public_addr": API_ADDRESS,
    "cluster_addr": API_ADDRESS,
    "auth_allow_insecure_global_id_reclaim": "false",
    "mon_data_avail_crit": 0,
    "osd_pool_default_size": 1,
    "osd_pool_default_pg_autoscale_mode": "off",
    "osd_crush_chooseleaf_type": 0,
    "osd_memory_target": 896 << 20,
    "bluestore_block_size": 100 << 30,  # a sparse file
}


def render_config_files(password: str) -> dict[str, str]:
    """Return the content of each configuration file, keyed by path."""
    projects: dict[str, Sections] = {
        "keystone": {"database": _database("keystone", password)},
        "glance": {
            "database": _database("glance", password),
            "keystone_authtoken": _authtoken_section("glance", password),
            "paste_deploy": {"flavor": "keystone"},
        },
        "placement": {
            "placement_database": _database("placement", password),
            "keystone_authtoken": _authtoken_section("placement", password),
        },
        "nova": _nova(password),
        "neutron": _neutron(password),
        "cinder": _cinder(password),
    }
    texts = {f"etc/{name}/{name}.conf.d/stock.conf": render_ini(sections) for name, sections in projects.items()}
    ebtables = Path(__file__).with_name("ebtables.sh").read_text(encoding="utf-8")
    own = {
        "etc/ceph/ceph.conf": render_ini({"global": CEPH}),
        "etc/default/openstack": CONFIG_DIR_SNIPPET,
        "etc/libvirt/qemu.conf": LIBVIRT,
        # About twenty services start at once, and on a busy machine they exceed systemd's default of 90 s.
        "etc/systemd/system.conf.d/stock.conf": "[Manager]\nDefaultTimeoutStartSec=10min\n",
        "usr/local/sbin/ebtables": ebtables,
    }
    return {**texts, **own}


def render_reader_config(key: str) -> str:
    """Return the ceph.conf of a machine outside the site that has only the read-only user's key."""
    return render_ini({"global": CEPH_CLIENT, "client.reader": {"key": key}})


def _database(name: str, password: str) -> dict[str, object]:
    user = name.partition("_")[0]
    return {"connection": f"mysql+pymysql://{user}:{password}@localhost/{name}?charset=utf8"}


def _credentials(user: str, password: str) -> dict[str, object]:
    return {
        "auth_url": KEYSTONE,
        "auth_type": "password",
        "username": user,
        "password": password,
        "project_name": "service",
        "user_domain_name": "Default",
        "project_domain_name": "Default",
        "region_name": REGION,
    }


def _authtoken_section(user: str, password: str) -> dict[str, object]:
    return {
        **_credentials(user, password),
        "www_authenticate_uri": KEYSTONE,
        "memcached_servers": "localhost:11211",
    }


def _cinder(password: str) -> Sections:
    return {
        "DEFAULT": {"my_ip": API_ADDRESS, "transport_url": TRANSPORT_URL, "enabled_backends": "ceph"},
        "database": _database("cinder", password),
        # Cinder lets only a service detach a volume, and the services' accounts have the role admin.
        "keystone_authtoken": {**_authtoken_section("cinder", password), "service_token_roles": "admin"},
        "nova": _credentials("nova", password),
        "ceph": {
            "volume_driver": "cinder.volume.drivers.rbd.RBDDriver",
            "rbd_ceph_conf": "/etc/ceph/ceph.conf",
            "rbd_pool": "volumes",
            "rbd_user": "cinder",
            "rbd_secret_uuid": CEPH_ID,
        },
    }


def _nova(password: str) -> Sections:
    return {
        "DEFAULT": {"my_ip": API_ADDRESS, "transport_url": TRANSPORT_URL},
        "api_database": _database("nova_api", password),
        "database": _database("nova", password),
        "keystone_authtoken": _authtoken_section("nova", password),
        "service_user": {**_credentials("nova", password), "send_service_user_token": "true"},
        "placement": _credentials("placement", password),
        "neutron": {**_credentials("neutron", password), "metadata_proxy_shared_secret": password},
        "cinder": {"os_region_name": REGION},
        # The site need not survive a host reboot, so guests skip disk flushes.
        "libvirt": {"virt_type": "qemu", "cpu_mode": "none", "disk_cachemodes": "file=unsafe"},
        "vnc": {"enabled": "false"},
        "conductor": SINGLE_WORKER,
        "scheduler": SINGLE_WORKER,
    }


def _neutron(password: str) -> Sections:
    return {
        "DEFAULT": {
            "transport_url": TRANSPORT_URL,
            "interface_driver": "linuxbridge",
            "nova_metadata_host": API_ADDRESS,
            "metadata_proxy_shared_secret": password,
            "metadata_workers": 1,
            "rpc_workers": 1,
            "rpc_state_report_workers": 1,
        },
        "experimental": {"linuxbridge": "true"},
        "database": _database("neutron", password),
        "keystone_authtoken": _authtoken_section("neutron", password),
        "nova": _credentials("nova", password),
        "ml2": {"type_drivers": "flat,vlan,vxlan", "mechanism_drivers": "linuxbridge,l2population"},
        "ml2_type_flat": {"flat_networks": PHYSICAL_NETWORK},
        "linux_bridge": {"physical_interface_mappings": f"{PHYSICAL_NETWORK}:ext0"},
        "vxlan": {"local_ip": API_ADDRESS, "l2_population": "true"},
        "securitygroup": {"firewall_driver": "iptables"},
        # With several threads the agents' privsep helpers can hang, which leaves every network without DHCP.
        **{f"privsep{part}": {"thread_pool_size": 1} for part in PRIVSEP_SUFFIXES},
    }
