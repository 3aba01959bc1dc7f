"""Renders the configuration files of a lab site's OpenStack services from its layout and declared capacity."""

import json
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from lab.hosts.lookup import HOSTS_DIR
from lab.services import SERVICES
from lab.site import LabSite, split_capacity

BootMode = Literal["services", "all"]
"""Which Nova servers really boot as containers: only those that run a govcloud service, or all."""
Sections = Mapping[str, Mapping[str, object]]

POOL = {"max_pool_size": 10, "max_overflow": 20}
NO_NOTIFICATIONS = {"driver": "noop"}
SERVICES_BY_NAME = {service.name: service for service in SERVICES}
PHYSICAL_MTU = 1500


def render_ini(sections: Sections) -> str:
    """Return the text of an oslo.config file."""
    blocks = (
        "\n".join([f"[{name}]", *(f"{key} = {value}" for key, value in options.items())])
        for name, options in sections.items()
    )
    return "\n\n".join(blocks) + "\n"


@dataclass(frozen=True)
class BootSettings:
    """Settings for booting servers: the boot mode, the base image cache, and the Python that builds base images."""

    boot: BootMode
    cache: Path
    python: Path = Path(sys.executable)


def render_site_config(site: LabSite, venv: Path, password: str, hosting: BootSettings) -> dict[str, str]:
    """Return a site's OpenStack configuration as {file name: content}; each service has its own file."""
    return {
        "keystone.conf": render_ini(_keystone(site)),
        "placement.conf": render_ini(_placement(site, password)),
        "glance-api.conf": render_ini(_glance(site, venv, password)),
        "neutron.conf": render_ini(_neutron(site, venv, password)),
        "nova.conf": render_ini(_nova(site, password, hosting)),
        "cinder.conf": render_ini(_cinder(site, venv, password)),
    }


def database_options(site: LabSite, name: str) -> dict[str, object]:
    """Return the options of a [database] section; no password is needed, as only root can reach the socket."""
    return {"connection": f"mysql+mysqldb://root@localhost/{name}?unix_socket={site.socket}&charset=utf8mb4", **POOL}


def _credentials(site: LabSite, user: str, password: str) -> dict[str, object]:
    """Return the options with which an OpenStack service logs in to Keystone as the service user `user`."""
    return {
        "auth_type": "password",
        "auth_url": site.auth_url,
        "username": user,
        "password": password,
        "project_name": "service",
        "user_domain_name": "Default",
        "project_domain_name": "Default",
        "region_name": site.name,
    }


def _authtoken_options(site: LabSite, user: str, password: str) -> dict[str, object]:
    options = _credentials(site, user, password)
    del options["region_name"]
    return {
        **options,
        "www_authenticate_uri": site.auth_url,
        "service_token_roles_required": "true",
        "service_token_roles": "admin,service",
        "cache": "govlab.tokens",
        "token_cache_time": 600,
        "interface": "public",
    }


def _lock_options(site: LabSite, service: str) -> dict[str, object]:
    return {"lock_path": f"{site.state}/{service}-lock"}


def _keystone(site: LabSite) -> Sections:
    """Return the sections of a lab site's keystone.conf."""
    fernet = {"key_repository": f"{site.state}/fernet"}
    return {
        "DEFAULT": {"use_stderr": "true", "transport_url": "fake://"},
        "database": database_options(site, "keystone"),
        "token": {"provider": "fernet", "expiration": 86400},
        "fernet_tokens": fernet,
        "fernet_receipts": fernet,
        "credential": {"key_repository": f"{site.state}/credential"},
        "identity": {"password_hash_rounds": 4, "max_password_length": 72},  # above bcrypt's limit of 72 Keystone warns
        "cache": {"enabled": "true", "backend": "dogpile.cache.memory"},
        "oslo_messaging_notifications": NO_NOTIFICATIONS,
    }


def _placement(site: LabSite, password: str) -> Sections:
    """Return the sections of a lab site's placement.conf."""
    return {
        "DEFAULT": {"use_stderr": "true"},
        "api": {"auth_strategy": "keystone"},
        "placement_database": database_options(site, "placement"),
        "keystone_authtoken": _authtoken_options(site, "placement", password),
    }


def _glance(site: LabSite, venv: Path, password: str) -> Sections:
    """Return the sections of a lab site's glance-api.conf."""
    staging = {"filesystem_store_datadir": f"{site.state}/staging"}
    return {
        "DEFAULT": {
            "use_stderr": "true",
            "transport_url": "fake://",
            "enabled_backends": "file:file",
            "enabled_import_methods": "[glance-direct]",
            "node_staging_uri": f"file://{site.state}/staging",
        },
        "database": database_options(site, "glance"),
        "keystone_authtoken": _authtoken_options(site, "glance", password),
        "paste_deploy": {"flavor": "keystone", "config_file": f"{venv}/etc/glance/glance-api-paste.ini"},
        "glance_store": {"default_backend": "file"},
        "file": {"filesystem_store_datadir": f"{site.state}/images"},
        "os_glance_staging_store": staging,
        "os_glance_tasks_store": {"filesystem_store_datadir": f"{site.state}/tasks"},
        "oslo_concurrency": _lock_options(site, "glance"),
        "oslo_messaging_notifications": NO_NOTIFICATIONS,
    }


def _neutron(site: LabSite, venv: Path, password: str) -> Sections:
    """Return the sections of a lab site's neutron.conf, including the ML2 settings."""
    return {
        "DEFAULT": {
            "use_stderr": "true",
            "transport_url": "fake://",
            "state_path": site.state,
            "host": f"{site.name}-ctl",
            "core_plugin": "ml2",
            "service_plugins": "router,network_ip_availability",
            "global_physnet_mtu": PHYSICAL_MTU,
            "api_paste_config": f"{venv}/etc/neutron/api-paste.ini",
            "notify_nova_on_port_status_changes": "false",
            "notify_nova_on_port_data_changes": "true",
            "network_auto_schedule": "false",
            "router_auto_schedule": "false",
            "dhcp_agent_notification": "false",
        },
        "database": database_options(site, "neutron"),
        "keystone_authtoken": _authtoken_options(site, "neutron", password),
        "nova": _credentials(site, "nova", password),
        "placement": _credentials(site, "placement", password),
        "oslo_concurrency": _lock_options(site, "neutron"),
        "oslo_messaging_notifications": NO_NOTIFICATIONS,
        "ml2": {
            "type_drivers": "flat,vlan,vxlan",
            "project_network_types": "vxlan",
            "mechanism_drivers": "govlab",
            "extension_drivers": "port_security",
        },
        "ml2_type_flat": {"flat_networks": "public"},
        "ml2_type_vlan": {"network_vlan_ranges": "public:100:3999"},
        "ml2_type_vxlan": {"vni_ranges": "1:4095"},
        "govlab": {"nudge": site.run / "net.nudge"},
    }


def _compute_options(site: LabSite, hosting: BootSettings) -> dict[str, object]:
    """Return Nova's [govlab] options: the compute hosts' capacity and the settings for booting servers."""
    return {
        "hosts": json.dumps(split_capacity(site.capacity, site.name)),
        "boot": hosting.boot,
        "namespace": site.namespace,
        "folder": site.folder / HOSTS_DIR,
        "network": site.run / "net.sock",
        "cache": hosting.cache,
        "python": hosting.python,
    }


def _nova(site: LabSite, password: str, hosting: BootSettings) -> Sections:
    """Return the sections of a lab site's nova.conf."""
    hosts = split_capacity(site.capacity, site.name)
    nova = _credentials(site, "nova", password)
    return {
        "DEFAULT": {
            "use_stderr": "true",
            "transport_url": "fake://",
            "state_path": site.state,
            "host": next(iter(hosts)),
            "my_ip": site.address,
            "compute_driver": "govlab.BootingHost",
            "enabled_apis": "osapi_compute",
            "cpu_allocation_ratio": "1.0",
            "ram_allocation_ratio": "1.0",
            "disk_allocation_ratio": "1.0",
            "reserved_host_memory_mb": 0,
            "reserved_host_disk_mb": 0,
            "allow_resize_to_same_host": "true",
            "vif_plugging_is_fatal": "false",
            "vif_plugging_timeout": 0,
            "report_interval": 30,
            "service_down_time": 150,
        },
        "govlab": _compute_options(site, hosting),
        "api": {"auth_strategy": "keystone"},
        "api_database": database_options(site, "nova_api"),
        "database": database_options(site, "nova"),
        "keystone_authtoken": _authtoken_options(site, "nova", password),
        "service_user": {**nova, "send_service_user_token": "true"},
        "placement": _credentials(site, "placement", password),
        "neutron": _credentials(site, "neutron", password),
        "glance": {"region_name": site.name},
        "cinder": {
            **_credentials(site, "cinder", password),
            "os_region_name": site.name,
            "catalog_info": "block-storage::publicURL",
        },
        "keystone": nova,
        "vnc": {"enabled": "false"},
        "oslo_concurrency": _lock_options(site, "nova"),
        "oslo_messaging_notifications": NO_NOTIFICATIONS,
    }


def _cinder(site: LabSite, venv: Path, password: str) -> Sections:
    """Return the sections of a lab site's cinder.conf."""
    return {
        "DEFAULT": {
            "use_stderr": "true",
            "transport_url": "fake://",
            "state_path": site.state,
            "host": site.name,
            "auth_strategy": "keystone",
            "api_paste_config": f"{venv}/etc/cinder/api-paste.ini",
            "resource_query_filters_file": f"{venv}/etc/cinder/resource_filters.json",
            "enabled_backends": "govlab",
            "default_volume_type": "__DEFAULT__",
            "osapi_volume_listen": site.address,
            "osapi_volume_listen_port": SERVICES_BY_NAME["cinder"].port,
            "osapi_volume_workers": 1,
            "glance_api_servers": site.url(SERVICES_BY_NAME["glance"]),
            "report_interval": 30,
            "service_down_time": 150,
        },
        "govlab": {
            "volume_driver": "govlab.volumes.SparseFileDriver",
            "volume_backend_name": "govlab",
            "govlab_folder": f"{site.state}/volumes",
            "govlab_site_folder": site.folder,
            "govlab_namespace": site.namespace,
            "govlab_capacity_gb": site.capacity.disk_tb * 1024,
        },
        "database": database_options(site, "cinder"),
        "keystone_authtoken": _authtoken_options(site, "cinder", password),
        "service_user": {**_credentials(site, "cinder", password), "send_service_user_token": "true"},
        "nova": _credentials(site, "nova", password),
        "oslo_concurrency": _lock_options(site, "cinder"),
        "oslo_policy": {"enforce_new_defaults": "true"},  # Cinder's old rules let the role reader write
        "coordination": {"backend_url": f"file://{site.state}/coordination"},
        "oslo_messaging_notifications": NO_NOTIFICATIONS,
    }
