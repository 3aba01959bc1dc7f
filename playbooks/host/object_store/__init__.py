"""One server of the object store: runs OpenStack Swift with one replica per site."""
