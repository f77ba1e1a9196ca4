"""A service control policy that requires a tag when a resource is created.

AWS: rejects requests without the tag. moto: has no service control policies.
https://docs.aws.amazon.com/organizations/latest/userguide/orgs_manage_policies_scps_examples_tagging.html
"""

from collections.abc import Callable
from typing import Any

from moto.ec2.responses import EC2Response
from moto.iam.responses import IamResponse
from moto.kms.responses import KmsResponse
from refusals import Refusal

EC2_RESOURCES = {
    "allocate_address": ["elastic-ip"],
    "authorize_security_group_egress": ["security-group-rule"],
    "authorize_security_group_ingress": ["security-group-rule"],
    "create_internet_gateway": ["internet-gateway"],
    "create_nat_gateway": ["natgateway"],
    "create_network_interface": ["network-interface"],
    "create_placement_group": ["placement-group"],
    "create_route_table": ["route-table"],
    "create_security_group": ["security-group"],
    "create_snapshot": ["snapshot"],
    "create_subnet": ["subnet"],
    "create_volume": ["volume"],
    "create_vpc": ["vpc"],
    "create_vpc_endpoint": ["vpc-endpoint"],
    "run_instances": ["instance", "volume"],
}
"""The resources that each operation creates."""


def install(key: str) -> None:
    for operation, resources in EC2_RESOURCES.items():
        refuse(EC2Response, operation, lambda response, resources=resources: untagged(response, resources, key))
    for operation in ("create_role", "create_instance_profile"):
        refuse(IamResponse, operation, lambda response: [] if has_tag(response, "Key", key) else ["role"])
    refuse(KmsResponse, "create_key", lambda response: [] if has_tag(response, "TagKey", key) else ["key"])


def refuse(responses: type, operation: str, untagged_resources: Callable[[Any], list[str]]) -> None:
    respond = getattr(responses, operation)

    def check(self: Any) -> Any:
        for resource in untagged_resources(self):
            service = self.service_name
            action = "".join(word.capitalize() for word in operation.split("_"))
            raise Refusal(
                service,
                "UnauthorizedOperation" if service == "ec2" else "AccessDeniedException",
                f"not authorized to perform: {service}:{action} on resource: {resource}/* "
                "with an explicit deny in a service control policy",
            )
        return respond(self)

    setattr(responses, operation, check)


def untagged(response: Any, resources: list[str], key: str) -> list[str]:
    tags = response._parse_tag_specification()
    return [resource for resource in resources if key not in tags.get(resource, {})]


def has_tag(response: Any, name: str, key: str) -> bool:
    return any(tag[name] == key for tag in response._get_param("Tags") or [])
