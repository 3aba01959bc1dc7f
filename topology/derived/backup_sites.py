"""Finds the sites that may hold a database's backups: in another city, and at least its tier's `backup_km` away."""

from math import asin, cos, radians, sin, sqrt

from govcloud.text import Text
from topology.model import Cloud, Location

EARTH_RADIUS_KM = 6371.0


def distance_km(one: Location, other: Location) -> float:
    """Return the great-circle distance in kilometres."""
    north, east = radians(other.latitude - one.latitude), radians(other.longitude - one.longitude)
    haversine = sin(north / 2) ** 2 + cos(radians(one.latitude)) * cos(radians(other.latitude)) * sin(east / 2) ** 2
    return 2 * EARTH_RADIUS_KM * asin(sqrt(min(haversine, 1.0)))


def find_backup_sites(cloud: Cloud, database: str, site: str) -> tuple[str, ...]:
    """Return the sites far enough from `site` to hold a database's backups.

    They are in another city and at least the tier's `backup_km` away, if that is set. A site whose distance is unknown
    does not satisfy `backup_km`.
    """
    least, here = _min_backup_km(cloud, database), cloud.sites[site]
    return tuple(
        name
        for name, other_site in cloud.sites.items()
        if other_site.city != here.city
        and (
            not least
            or (here.location and other_site.location and distance_km(here.location, other_site.location) >= least)
        )
    )


def explain_no_backup_site(cloud: Cloud, database: str, site: str, store: str) -> tuple[Text, Text]:
    """Return the error message and fix for a backup store that has no server far enough from the database."""
    least, here = _min_backup_km(cloud, database), cloud.sites[site]
    placed = [name for name, count in cloud.services[store].placement.items() if count]
    away = {name: cloud.sites[name].location for name in placed if cloud.sites[name].city != here.city}
    if not away:
        return Text(
            f"the database has no off-site backup repository: {store} has no server outside {here.city}",
            f"数据库没有异地备份库：{store} 在 {here.city} 以外没有服务器",
        ), Text(f"place {store} in another city as well", f"请把 {store} 也部署到另一座城市")
    if here.location is None or None in away.values():
        names = ", ".join(name for name in (site, *away) if cloud.sites[name].location is None)
        return Text(
            f"the database's backups must be {least} km away, and the location of {names} is not known",
            f"备份须相距 {least} 公里，而 {names} 的位置未知",
        ), Text(
            "give each site `location: {latitude: 24.9, longitude: 118.7}`",
            "请为各中心填写 `location: {latitude: 24.9, longitude: 118.7}`",
        )
    farthest = int(max(distance_km(here.location, location) for location in away.values() if location))
    return Text(
        f"backups must be {least} km from {site}, but the farthest server of {store} is {farthest} km away",
        f"备份须距 {site} {least} 公里，而 {store} 最远只有 {farthest} 公里",
    ), Text(
        f"place {store} at a site farther away, or lower backup_km", f"请把 {store} 部署到更远的中心，或调低 backup_km"
    )


def _min_backup_km(cloud: Cloud, database: str) -> int | None:
    tier = cloud.tiers.get(cloud.services[database].tier or "")
    return tier.backup_km if tier else None
