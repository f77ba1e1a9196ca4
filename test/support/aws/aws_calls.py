"""
Reads requests to AWS from standard input, as a line of JSON each, and prints the responses. The operation `read_back` returns everything
that read_back.py reads, `compare_policy` what deploy_permissions.py returns. The argument is the region.
"""

import json
import os
import sys
from functools import lru_cache
from typing import Any
from urllib.request import urlopen

import boto3
from botocore import UNSIGNED
from botocore.client import BaseClient
from botocore.config import Config
from botocore.exceptions import ClientError
from botocore.response import StreamingBody
from read_back import read_back

CONTROLS = {"compare_policy": "deploy-permissions", "count_changes": "changes"}
"""Operations of the emulator itself, with their paths."""


def answer_to(call: dict[str, Any]) -> dict[str, Any]:
    if call["operation"] == "read_back":
        return {"ok": True, "response": read_back(**call["parameters"])}
    if call["operation"] in CONTROLS:
        body = json.dumps(call["parameters"]).encode()
        with urlopen(f"{os.environ['AWS_ENDPOINT_URL']}/{CONTROLS[call['operation']]}", body) as response:
            return {"ok": True, "response": json.load(response)}
    if call["operation"] == "lose_zone":
        with urlopen(f"{os.environ['AWS_ENDPOINT_URL']}/lost-zone", call["parameters"]["zone"].encode()):
            return {"ok": True, "response": {}}
    client = client_of(call["service"], *credentials_of(call), call.get("fromVpc", False))
    response = getattr(client, call["operation"])(**call.get("parameters", {}))
    del response["ResponseMetadata"]
    return {"ok": True, "response": response}


@lru_cache(maxsize=100)
def client_of(
    service: str, key_id: str | None, secret: str | None, token: str | None, from_vpc: bool
) -> BaseClient:
    """Caches clients, because creating one takes longer than most requests."""
    client = boto3.client(
        service,
        region_name=sys.argv[1],
        aws_access_key_id=key_id,
        aws_secret_access_key=secret,
        aws_session_token=token,
        config=Config(signature_version=UNSIGNED) if key_id == "" else None,
    )
    if from_vpc:
        client.meta.events.register("before-call", send_through_endpoint)
    return client


def send_through_endpoint(params: dict[str, Any], **_: Any) -> None:
    """See access_control.py."""
    params["headers"]["x-emulator-through-gateway-endpoint"] = "yes"


def credentials_of(call: dict[str, Any]) -> tuple[str | None, str | None, str | None]:
    given = call.get("credentials", {})
    return given.get("accessKeyId"), given.get("secretAccessKey"), given.get("sessionToken")


def as_json(value: Any) -> str:
    return value.read().decode(errors="replace") if isinstance(value, StreamingBody) else str(value)


for line in sys.stdin:
    try:
        answer = answer_to(json.loads(line))
    except ClientError as error:
        answer = {"ok": False, "code": error.response["Error"]["Code"], "message": str(error)}
    print(json.dumps(answer, default=as_json), flush=True)
