"""A service control policy that denies uploads which do not ask for encryption, or ask for KMS without a key.

It does not apply to boto3, with which the tests prepare objects.
https://docs.aws.amazon.com/AmazonS3/latest/userguide/UsingKMSEncryption.html#require-sse-kms
"""

from typing import Any

import flask
from access_control import KMS, SSE_HEADER
from moto.s3.exceptions import S3AccessDeniedError
from moto.s3.responses import S3Response


def install() -> None:
    respond = S3Response._key_response

    def check(self: S3Response, *args: Any, **kwargs: Any) -> Any:
        if is_denied(flask.request):
            raise S3AccessDeniedError()
        return respond(self, *args, **kwargs)

    S3Response._key_response = check


def is_denied(request: flask.Request) -> bool:
    # The parts of a multipart upload have the encryption of its first request.
    is_upload = "uploads" in request.args or (
        request.method == "PUT" and not {"uploadId", "tagging", "acl"} & set(request.args)
    )
    if not is_upload or "Boto3" in request.headers.get("User-Agent", ""):
        return False
    algorithm = request.headers.get(SSE_HEADER)
    return algorithm is None or (algorithm == KMS and f"{SSE_HEADER}-aws-kms-key-id" not in request.headers)
