"""Builds a department's Keystone project at a site, with its quotas, deployment account and role assignments."""

from functools import partial

import pulumi
from pulumi_openstack import Provider, blockstorage, compute, identity, networking

from stacks import inputs
from stacks.access import SiteAccess
from stacks.endpoints import format_provider_overrides
from stacks.foundation_outputs import foundation_output
from stacks.passwords import POLICY_SYMBOLS, generate_password


class Tenancy(pulumi.ComponentResource):
    """A department's project, quotas and accounts at one site.

    The provider `site` acts as the site's administrator. `own` acts as the department's builder account, which has no
    rights outside the project.
    """

    def __init__(
        self, spec: inputs.DepartmentInputs, foundation: pulumi.StackReference, site_access: SiteAccess
    ) -> None:
        super().__init__("govcloud:stacks:Tenancy", spec.department)
        self.site = Provider(spec.site, cloud=spec.openstack, opts=pulumi.ResourceOptions(parent=self))
        self._options = pulumi.ResourceOptions(parent=self, provider=self.site)
        self._roles = foundation_output(foundation, "roles")
        self._domain_id = foundation_output(foundation, "domain") if spec.domain else None
        self.project = identity.Project(
            spec.department,
            name=spec.department,
            domain_id=self._domain_id,
            tags=["govcloud", spec.cloud],
            opts=self._options,
        )
        quotas = self._set_quotas(spec)
        self._grant_group_roles(spec, foundation_output(foundation, "groups"))
        self.own = self._create_builder_provider(spec, site_access, quotas)
        self.register_outputs({"project": self.project.id})

    def _set_quotas(self, spec: inputs.DepartmentInputs) -> list[pulumi.Resource]:
        quota = spec.quota
        return [
            compute.QuotaSetV2(
                spec.department,
                project_id=self.project.id,
                cores=quota.cores,
                ram=quota.ram_mb,
                instances=quota.servers,
                # Each service or application has its own server group; by default Nova allows ten groups of ten
                # servers.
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

    def _grant_group_roles(self, spec: inputs.DepartmentInputs, groups: pulumi.Output[dict[str, str]]) -> None:
        own = spec.own_access
        users = identity.GroupV3(own.group, name=own.group, domain_id=self._domain_id, opts=self._options)
        self._grant(own, users.id)
        for access in spec.access:
            self._grant(access, groups[access.group])

    def _grant(self, access: inputs.RoleAssignmentInput, group_id: pulumi.Output[str]) -> None:
        identity.RoleAssignment(
            f"{access.group}-{access.role}",
            project_id=self.project.id,
            group_id=group_id,
            role_id=self._roles[access.role],
            opts=self._options,
        )

    def _create_builder_provider(
        self, spec: inputs.DepartmentInputs, site_access: SiteAccess, quotas: list[pulumi.Resource]
    ) -> Provider:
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
            domain_id=self._domain_id,
            password=pulumi.Output.secret(generate_password(POLICY_SYMBOLS)),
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
        overrides = self.project.id.apply(partial(format_provider_overrides, site_access.endpoint_overrides))
        return Provider(
            spec.department,
            cloud="",
            auth_url=site_access.auth_url,
            region=site_access.region,
            cacert_file=site_access.ca_file,
            insecure=site_access.insecure,
            endpoint_type=site_access.endpoint_type,
            endpoint_overrides=overrides if site_access.endpoint_overrides else None,
            cert=site_access.cert,
            key=site_access.key,
            user_name=user.name,
            user_domain_id=user.domain_id,
            password=user.password,
            tenant_id=self.project.id,
            opts=pulumi.ResourceOptions(parent=self, depends_on=[grant, *quotas]),
        )
