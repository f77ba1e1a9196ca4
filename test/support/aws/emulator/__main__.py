"""An AWS API emulator: moto 5.2.1 with patches for missing and different behavior that matters for etcd clusters.

Prints a line of JSON with its port. It exits when its standard input is closed, so that it does not
outlive the program that started it. With --require-tag=KEY, it refuses to create resources without this tag.
With --require-encryption, it refuses uploads that do not ask for encryption.
With --all-interfaces, other machines in its network namespace can reach it.
"""

import io
import json
import logging
import os
import sys
import threading

import access_control
import bucket_metrics
import bucket_tags
import capacity
import cbor_protocol
import chunked_uploads
import deploy_permissions
import hypervisor
import image_parameters
import instances
import interfaces
import lifecycle_rules
import lost_zone
import placement_groups
import private_zones
import refusals
import required_encryption
import required_tags
import security_group_rules
import suspended_versioning
import volumes
from moto.moto_server.werkzeug_app import DomainDispatcherApplication, create_backend_app
from werkzeug import Response
from werkzeug.middleware.dispatcher import DispatcherMiddleware
from werkzeug.serving import make_server


def exit_with_stdin() -> None:
    sys.stdin.read()
    os._exit(0)


def one_at_a_time(application):
    """moto is not thread-safe: parallel requests fail, or undo each other's changes."""
    lock = threading.Lock()

    def locked(environ, start_response):
        # A machine that loses power in the middle of a request must not block the others.
        if environ.get("CONTENT_LENGTH"):
            environ["wsgi.input"] = io.BytesIO(environ["wsgi.input"].read(int(environ["CONTENT_LENGTH"])))
        with lock:
            return application(environ, start_response)

    return locked


def at_most_once(application):
    """Repeats the response if an SDK retries a request that has succeeded. moto would apply the request again."""
    responses = {}

    def remembering(environ, start_response):
        call = environ.get("HTTP_AMZ_SDK_INVOCATION_ID")
        if call is None or environ["REQUEST_METHOD"] != "POST":
            return application(environ, start_response)
        response = responses.get(call) or Response.from_app(application, environ, buffered=True)
        if response.status_code == 200:
            responses[call] = response
        return response(environ, start_response)

    return remembering


def main() -> None:
    for fixes in (
        access_control,
        bucket_metrics,
        bucket_tags,
        chunked_uploads,
        deploy_permissions,
        # Before `instances`, which determines the zone.
        capacity,
        image_parameters,
        instances,
        interfaces,
        lifecycle_rules,
        lost_zone,
        placement_groups,
        private_zones,
        refusals,
        security_group_rules,
        suspended_versioning,
        volumes,
    ):
        fixes.install()
    for option in sys.argv[1:]:
        if option.startswith("--require-tag="):
            required_tags.install(option.partition("=")[2])
    if "--require-encryption" in sys.argv:
        required_encryption.install()
    # Log only errors of the emulator.
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    moto = DomainDispatcherApplication(create_backend_app)
    controls = {
        "/changes": hypervisor.count_changes,
        "/deploy-permissions": deploy_permissions.compare,
        "/lost-zone": lost_zone.set_zone,
    }
    application = DispatcherMiddleware(cbor_protocol.as_json(moto), controls)
    application = hypervisor.waiting_for_shutdowns(one_at_a_time(at_most_once(application)))
    address = "0.0.0.0" if "--all-interfaces" in sys.argv else "127.0.0.1"
    server = make_server(address, 0, application, threaded=True)
    threading.Thread(target=exit_with_stdin, daemon=True).start()
    print(json.dumps({"port": server.server_port}), flush=True)
    try:
        server.serve_forever()
    except KeyboardInterrupt:
        pass


main()
