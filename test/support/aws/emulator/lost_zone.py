"""An availability zone that has failed: EC2 still describes its resources, but cannot start, stop or delete them.

moto: has no failures. AWS does not document the errors, and requests can also hang.
"""

from typing import Any

from moto.ec2.exceptions import EC2ClientError
from moto.ec2.responses import EC2Response
from werkzeug import Request, Response

OPERATIONS = (
    "delete_network_interface",
    "delete_volume",
    "detach_network_interface",
    "detach_volume",
    "modify_instance_attribute",
    "start_instances",
    "stop_instances",
    "terminate_instances",
)

lost = {"zone": ""}


@Request.application
def set_zone(request: Request) -> Response:
    """The body is the name of the zone. An empty one ends the failure."""
    lost["zone"] = request.get_data(as_text=True)
    return Response("{}")


def install() -> None:
    for operation in OPERATIONS:
        refuse(operation)


def refuse(operation: str) -> None:
    respond = getattr(EC2Response, operation)

    def check(self: Any) -> Any:
        named = {value for values in self.querystring.values() for value in values}
        if lost["zone"] and named & ids_in(self.ec2_backend, lost["zone"]):
            raise EC2ClientError("IncorrectState", f"The Availability Zone {lost['zone']} is impaired.")
        return respond(self)

    setattr(EC2Response, operation, check)


def ids_in(backend: Any, zone: str) -> set[str]:
    interfaces = [one for one in backend.enis.values() if one.subnet.availability_zone == zone]
    return {
        *(one.id for one in interfaces),
        *(one.attachment_id for one in interfaces),
        *(one.instance.id for one in interfaces if one.instance),
        *(one.id for one in backend.volumes.values() if one.zone and one.zone.name == zone),
    }
