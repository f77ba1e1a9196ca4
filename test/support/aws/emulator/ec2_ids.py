"""The resources that a request to EC2 names, as IAM sees them.

AWS: checks permissions before it reports that an ID does not exist. Such an ID has no tags, so a condition on tags
turns "not found" into "not authorized": https://github.com/hashicorp/terraform-provider-aws/pull/46211
moto: keeps the tags of deleted resources.
"""

import re
from collections.abc import Iterator
from typing import Any

from moto.core.models import DEFAULT_ACCOUNT_ID
from moto.ec2.models import ec2_backends
from placement_groups import GROUPS

TYPES = {
    "ami": ("image", lambda ec2: ec2.amis),
    "eipalloc": ("elastic-ip", lambda ec2: [each.id for each in ec2.addresses]),
    "eni": ("network-interface", lambda ec2: ec2.enis),
    "i": ("instance", lambda ec2: [each.id for each in ec2.all_instances()]),
    "igw": ("internet-gateway", lambda ec2: ec2.internet_gateways),
    "nat": ("natgateway", lambda ec2: ec2.nat_gateways),
    "rtb": ("route-table", lambda ec2: ec2.route_tables),
    "sg": ("security-group", lambda ec2: [each.id for each in ec2.describe_security_groups()]),
    "sgr": ("security-group-rule", lambda ec2: rule_ids(ec2)),
    "snap": ("snapshot", lambda ec2: ec2.snapshots),
    "subnet": ("subnet", lambda ec2: [each.id for each in ec2.describe_subnets()]),
    "vol": ("volume", lambda ec2: ec2.volumes),
    "vpc": ("vpc", lambda ec2: ec2.vpcs),
    "vpce": ("vpc-endpoint", lambda ec2: ec2.vpc_end_points),
}
"""Types of resources and their existing IDs, by the prefix of the IDs.
https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazonec2.html
"""

LINKS = ("eipassoc-", "eni-attach-", "rtbassoc-")
"""AWS checks the two resources that such an ID connects, or `*/*` if it no longer exists."""


def named_resources(parameters: dict[str, str], region: str) -> Iterator[tuple[str, dict[str, str]]]:
    """Yields the last part of each ARN, with the resource's tags."""
    ec2 = ec2_backends[DEFAULT_ACCOUNT_ID][region]
    for name, value in parameters.items():
        # AWS checks neither the group that a rule refers to, nor the rules that are revoked.
        if name.startswith(("IpPermissions", "SecurityGroupRuleId", "Tag")) or "ReferencedGroupId" in name:
            continue
        groups = [each for each in GROUPS[region].values() if value in (each["GroupId"], each["GroupName"])]
        if groups and "SecurityGroup" not in parameters["Action"]:
            yield f"placement-group/{groups[0]['GroupId']}", {tag["Key"]: tag["Value"] for tag in groups[0]["Tags"]}
        elif value.startswith(LINKS):
            yield from [resource(ec2, each) for each in links(ec2).get(value, ()) if each] or [("*/*", {})]
        elif re.fullmatch(f"({'|'.join(TYPES)})-[0-9a-f]+", value):
            yield resource(ec2, value)


def resource(ec2: Any, resource_id: str) -> tuple[str, dict[str, str]]:
    kind, existing = TYPES[resource_id.partition("-")[0]]
    return f"{kind}/{resource_id}", dict(ec2.tags.get(resource_id, {})) if resource_id in existing(ec2) else {}


def links(ec2: Any) -> dict[str, tuple[str, str]]:
    tables = ec2.route_tables.values()
    return {
        **{each.association_id: (each.id, each.network_interface_id) for each in ec2.addresses},
        **{each.attachment_id: (each.id, each.instance.id) for each in ec2.enis.values() if each.instance},
        **{link: (table.id, subnet) for table in tables for link, subnet in table._associations.items()},
    }


def rule_ids(ec2: Any) -> list[str]:
    return [rule.id for group in ec2.describe_security_groups() for rule in (*group.ingress_rules, *group.egress_rules)]
