"""The commands under `govcloud app`."""

from __future__ import annotations

from commands import options as o
from commands.app import options as a
from commands.registration import command, create_group
from govcloud.console import Console

applications = create_group("app")


@command(applications, "add", "app")
def add(
    console: Console,
    path: o.Topology,
    department: a.Department,
    name: a.NewName,
    tier: a.Tier,
    template: a.Template = None,
    clients: a.Clients = None,
    source: a.SourceFolder = None,
    database: a.Database = None,
    store: a.Store = None,
    dns: a.Dns = None,
    dr_count: a.DrCount = None,
    sizes: a.Sizes = None,
    drills: a.Drills = None,
) -> int:
    from commands.app.tables import print_added_application
    from topology.editing.add_application import NewApplication, add_application

    request = NewApplication(
        department,
        name,
        template,
        tier,
        database,
        store,
        dns,
        source,
        dr_count,
        sizes or (),
        drills or (),
        clients or (),
    )
    return print_added_application(console, path, add_application(path, request))


@command(applications, "probe", "app")
def probe(
    console: Console,
    source: a.ProbeSource,
    url: a.ProbeUrl,
    name: a.ProbedName = "",
    secrets: a.ProbeSecrets = None,
    ca_file: a.CaFile = None,
    cache: a.ProbeCache = "",
) -> int:
    from commands.app.probe import try_probe

    return try_probe(console, source, name, url, secrets or (), ca_file, cache)


@command(applications, "list", "app")
def listing(console: Console, path: o.Topology) -> None:
    from commands.app.tables import print_applications
    from topology.load import load_cloud

    print_applications(console, load_cloud(path))


@command(applications, "load", "app")
def load(
    console: Console,
    path: o.Topology,
    name: a.Name,
    need: a.NeedName,
    source: a.FilesFolder,
    approval: o.ApprovalFile = None,
    *,
    source_roles: a.SourceRoles = None,
    yes: o.Yes = False,
) -> int:
    from commands.app.load import load_data

    return load_data(console, path, name, need, source, approval, yes=yes, source_roles=source_roles or ())


@command(applications, "credentials", "app")
def credentials(console: Console, path: o.Topology, name: a.Name, output: a.AccessFolder = None) -> None:
    from commands.app.secrets import output_credentials

    output_credentials(console, path, name, output)


@command(applications, "secret", "app")
def secret(
    console: Console,
    path: o.Topology,
    name: a.Name,
    need: a.NeedName,
    from_file: a.SecretFile = None,
    rotate: a.Rotate = False,
    yes: o.Yes = False,
) -> None:
    from commands.app.secrets import change_secret, read_secret_option

    change_secret(console, path, name, need, read_secret_option(console, from_file, rotate=rotate), yes=yes)


@command(applications, "certificate", "app")
def certificate(console: Console, path: o.Topology, name: a.Name, chain: a.CertificateFile, key: a.KeyFile) -> None:
    from commands.app.secrets import change_certificate

    change_certificate(console, path, name, chain, key)
