"""An unmodified OpenStack site built from Debian packages, for testing the product where the lab differs from it.

The site runs in isolated network namespaces. Floating IPs and Ceph are reachable from the namespace `stock.operator`,
and /var/lib/govcloud/stock/ceph.conf has a read-only key. Glance keeps its images in files. The first start fills
/var/cache/govcloud/stock.
"""
