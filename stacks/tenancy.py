"""Builds a department's tenancy at a site: its project, quotas, builder account and role assignments."""

from __future__ import annotations

import pulumi
from pulumi_openstack import Provider, blockstorage, compute, identity, networking

from stacks import inputs
from stacks.access import SiteAccess
from stacks.foundation_outputs import output_of
from stacks.passwords import MARKED, password


class Tenancy(pulumi.ComponentResource):
    """A department's project, quotas and accounts at one site.

    The provider `site` acts as the site's administrator. `own` acts as the department's builder account, which has no
    rights outside the project.
    """

    def __init__(self, spec: inputs.DepartmentInputs, foundation: pulumi.StackReference, reach: SiteAccess) -> None:
        super().__init__("govcloud:stacks:Tenancy", spec.department)
        self.site = Provider(spec.site, cloud=spec.openstack, opts=pulumi.ResourceOptions(parent=self))
        self._options = pulumi.ResourceOptions(parent=self, provider=self.site)
        self._roles = output_of(foundation, "roles")
        self.project = identity.Project(
            spec.department,
            name=spec.department,
            tags=["govcloud", spec.cloud],
            opts=self._options,
        )
        quotas = self._quotas(spec)
        self._people(spec, output_of(foundation, "groups"))
        self.own = self._builder(spec, reach, quotas)
        self.register_outputs({"project": self.project.id})

    def _quotas(self, spec: inputs.DepartmentInputs) -> list[pulumi.Resource]:
        quota = spec.quota
        return [
            compute.QuotaSetV2(
                spec.department,
                project_id=self.project.id,
                cores=quota.cores,
                ram=quota.ram_mb,
                instances=quota.servers,
                # Each set of servers is a group; by default Nova allows ten groups of ten.
                server_groups=quota.servers,
                server_group_members=quota.servers,
                opts=self._options,
            ),
            blockstorage.QuoteSetV3(
                spec.department,
                project_id=self.project.id,
                volumes=quota.volumes,
                gigabytes=quota.disk_gb,
                opts=self._options,
            ),
            networking.QuotaV2(
                spec.department,
                project_id=self.project.id,
                network=quota.networks,
                subnet=quota.networks,
                router=quota.networks,
                port=quota.ports,
                floatingip=quota.floating_addresses,
                security_group=quota.security_groups,
                security_group_rule=quota.security_group_rules,
                opts=self._options,
            ),
        ]

    def _people(self, spec: inputs.DepartmentInputs, groups: pulumi.Output[dict[str, str]]) -> None:
        own = spec.own_access
        users = identity.GroupV3(own.group, name=own.group, opts=self._options)
        self._grant(own, users.id)
        for access in spec.access:
            self._grant(access, groups[access.group])

    def _grant(self, access: inputs.Access, group_id: pulumi.Output[str]) -> None:
        identity.RoleAssignment(
            f"{access.group}-{access.role}",
            project_id=self.project.id,
            group_id=group_id,
            role_id=self._roles[access.role],
            opts=self._options,
        )

    def _builder(self, spec: inputs.DepartmentInputs, reach: SiteAccess, quotas: list[pulumi.Resource]) -> Provider:
        """Return a provider that acts as the department's own account.

        A provider that names a clouds.yaml entry ignores `tenant_id` and would build in the administrator's project, so
        `cloud` is empty even if OS_CLOUD is set. A separate account also keeps the administrator's password out of the
        state. The account is identified by name and domain, because the provider adds its default domain to a user id
        and then rejects the combination.
        """
        name = f"{spec.department}-builder"
        once = pulumi.ResourceOptions(ignore_changes=["password"])
        user = identity.User(
            name,
            name=name,
            password=pulumi.Output.secret(password(MARKED)),
            default_project_id=self.project.id,
            ignore_change_password_upon_first_use=True,
            ignore_password_expiry=True,
            opts=pulumi.ResourceOptions.merge(self._options, once),
        )
        grant = identity.RoleAssignment(
            f"{name}-{spec.builder_role}",
            project_id=self.project.id,
            user_id=user.id,
            role_id=self._roles[spec.builder_role],
            opts=self._options,
        )
        return Provider(
            spec.department,
            cloud="",
            auth_url=reach.auth_url,
            region=reach.region,
            cacert_file=reach.ca_file,
            insecure=reach.insecure,
            endpoint_type=reach.endpoint_type,
            cert=reach.cert,
            key=reach.key,
            user_name=user.name,
            user_domain_id=user.domain_id,
            password=user.password,
            tenant_id=self.project.id,
            opts=pulumi.ResourceOptions(parent=self, depends_on=[grant, *quotas]),
        )
