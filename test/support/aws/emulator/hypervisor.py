"""Keeps the emulator in step with the machines that the tests boot for its instances.

AWS: an instance is `stopped` or `terminated` only after it has shut down, and Terraform waits for that state.
https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/ec2-instance-lifecycle.html
moto: changes the state at once. So while a hypervisor follows the changes, Terraform and the AWS CLI get the response
only when the machine is off.
"""

import io
import json
import math
import threading
from urllib.parse import parse_qs

from werkzeug import Request, Response

READING = ("Assume", "Describe", "Get", "List")
STOPPING = ("StopInstances", "TerminateInstances")
# The tests' own requests share their connection with the hypervisor, and would block it.
WAITING_CLIENTS = ("terraform-provider-aws", "aws-cli/")

progress = threading.Condition()
changes = {"requested": 0, "applied": math.inf}


@Request.application
def count_changes(request: Request) -> Response:
    """Returns the number of changes. `applied` in the body is how many the hypervisor has applied; null if it has left."""
    applied = json.loads(request.get_data())["applied"]
    with progress:
        changes["applied"] = math.inf if applied is None else applied
        progress.notify_all()
        return Response(json.dumps({"count": changes["requested"]}))


def waiting_for_shutdowns(application):
    def waiting(environ, start_response):
        action = action_of(environ)
        response = application(environ, start_response)
        if action and not action.startswith(READING):
            with progress:
                number = changes["requested"] = changes["requested"] + 1
                user_agent = environ.get("HTTP_USER_AGENT", "")
                if action in STOPPING and any(client in user_agent for client in WAITING_CLIENTS):
                    progress.wait_for(lambda: changes["applied"] >= number)
        return response

    return waiting


def action_of(environ) -> str:
    """The action of a request in the query protocol, which EC2 and IAM use. Empty for other requests."""
    if environ["REQUEST_METHOD"] != "POST" or "urlencoded" not in environ.get("CONTENT_TYPE", ""):
        return ""
    body = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
    environ["wsgi.input"] = io.BytesIO(body)
    return parse_qs(body.decode(errors="replace")).get("Action", [""])[0]
