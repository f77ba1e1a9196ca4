"""What an account can start.

AWS: rejects instance types that the zone does not have, or has no capacity for, and instances above the account's quota of vCPUs.
It describes only the instance types of the region.
moto: starts and describes everything.
"""

from typing import Any

from moto.ec2.exceptions import EC2ClientError, InvalidInstanceTypeError
from moto.ec2.models.instance_types import INSTANCE_TYPE_OFFERINGS, INSTANCE_TYPES, InstanceTypeBackend
from moto.ec2.models.instances import InstanceBackend
from refusals import Refusal

VCPU_QUOTA = 32
"""New accounts can have 5: https://docs.aws.amazon.com/ec2/latest/instancetypes/ec2-instance-quotas.html"""

WITHOUT_CAPACITY = ("t3.2xlarge", "t4g.2xlarge")
"""Instance types for which no zone has capacity."""


def install() -> None:
    run_instances = InstanceBackend.run_instances

    def run(self: Any, image_id: str, count: int, *args: Any, **kwargs: Any) -> Any:
        instance_type, zone = kwargs["instance_type"], kwargs.get("placement")
        if zone:
            check_zone(self.region_name, zone, instance_type)
        if instance_type in WITHOUT_CAPACITY:
            raise InsufficientCapacity(instance_type, zone)
        check_quota(self, count * vcpus(instance_type))
        return run_instances(self, image_id, count, *args, **kwargs)

    InstanceBackend.run_instances = run

    describe_instance_types = InstanceTypeBackend.describe_instance_types

    def describe(self: Any, instance_types: Any = None, filters: Any = None) -> Any:
        offered = {one["InstanceType"] for one in INSTANCE_TYPE_OFFERINGS["availability-zone"][self.region_name]}
        if missing := set(instance_types or ()) - offered:
            raise InvalidInstanceTypeError(missing, error_type="InvalidInstanceType")
        return [one for one in describe_instance_types(self, instance_types, filters) if one.get("InstanceType") in offered]

    InstanceTypeBackend.describe_instance_types = describe


class InsufficientCapacity(Refusal):
    code = 500

    def __init__(self, instance_type: str, zone: str):
        super().__init__(
            "ec2",
            "InsufficientInstanceCapacity",
            f"We currently do not have sufficient {instance_type} capacity in the Availability Zone you requested ({zone}). "
            "Our system will be working on provisioning additional capacity.",
        )


def check_zone(region: str, zone: str, instance_type: str) -> None:
    offerings = INSTANCE_TYPE_OFFERINGS["availability-zone"][region]
    zones = sorted(one["Location"] for one in offerings if one["InstanceType"] == instance_type)
    if zone not in zones:
        raise EC2ClientError(
            "Unsupported",
            f"Your requested instance type ({instance_type}) is not supported in your requested Availability Zone ({zone}). "
            f"Please retry your request by not specifying an Availability Zone or choosing {', '.join(zones)}.",
        )


def check_quota(backend: Any, requested: int) -> None:
    running = backend.all_running_instances()
    if requested + sum(vcpus(instance.instance_type) for instance in running) > VCPU_QUOTA:
        raise EC2ClientError(
            "VcpuLimitExceeded",
            f"You have requested more vCPU capacity than your current vCPU limit of {VCPU_QUOTA} allows "
            "for the instance bucket that the specified instance type belongs to. "
            "Please visit http://aws.amazon.com/contact-us/ec2-request to request an adjustment to this limit.",
        )


def vcpus(instance_type: str) -> int:
    return INSTANCE_TYPES[instance_type]["VCpuInfo"]["DefaultVCpus"]
