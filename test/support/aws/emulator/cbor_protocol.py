"""AWS: CloudWatch accepts CBOR, which version 6 of the provider sends. moto: accepts only JSON and queries.

https://smithy.io/2.0/additional-specs/protocols/smithy-rpc-v2.html
"""

import io
import json
import re
from functools import cache

from botocore.model import ServiceModel
from botocore.parsers import RpcV2CBORParser
from botocore.serialize import RpcV2CBORSerializer
from botocore.session import get_session
from werkzeug import Request, Response

PATH = re.compile(r"/service/(GraniteServiceVersion20100801)/operation/(\w+)")


@cache
def cloudwatch() -> ServiceModel:
    return get_session().get_service_model("cloudwatch")


def as_json(application):
    """Translates requests to JSON, and their responses to CBOR."""

    def translating(environ, start_response):
        found = PATH.fullmatch(environ["PATH_INFO"])
        if found is None:
            return application(environ, start_response)
        service, operation = found.groups()
        parser = RpcV2CBORParser()
        stream = parser.get_peekable_stream_from_bytes(Request(environ).get_data())
        body = json.dumps(parser.parse_data_item(stream)).encode()
        translated = {
            **environ,
            **dict.fromkeys(("PATH_INFO", "RAW_URI", "REQUEST_URI"), "/"),
            "CONTENT_TYPE": "application/x-amz-json-1.0",
            "CONTENT_LENGTH": str(len(body)),
            "HTTP_X_AMZ_TARGET": f"{service}.{operation}",
            "wsgi.input": io.BytesIO(body),
        }
        response = Response.from_app(application, translated, buffered=True)
        if response.status_code == 200:
            encoded = bytearray()
            shape = cloudwatch().operation_model(operation).output_shape
            if shape is not None:
                RpcV2CBORSerializer()._serialize_data_item(encoded, json.loads(response.get_data()), shape)
            response = Response(bytes(encoded), content_type="application/cbor")
        response.headers["smithy-protocol"] = "rpc-v2-cbor"
        return response(environ, start_response)

    return translating
