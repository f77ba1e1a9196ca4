"""AWS: a bucket has configurations for request metrics. moto: treats these requests as requests for the bucket itself."""

from typing import Any

from moto.s3.responses import S3Response


def install() -> None:
    respond = S3Response._bucket_response

    def respond_with_metrics(self: S3Response, request: Any, full_url: str) -> Any:
        if "metrics" not in request.args:
            return respond(self, request, full_url)
        name = self.parse_bucket_name_from_url(request, full_url)
        self.data["Action"] = f"{'Get' if request.method == 'GET' else 'Put'}MetricsConfiguration"
        self._authenticate_and_authorize_s3_action(bucket_name=name)
        configurations = vars(self.backend.get_bucket(name)).setdefault("metrics", {})
        key = request.args["id"]
        if request.method == "PUT":
            configurations[key] = self.body
        elif key not in configurations:
            return 404, {}, "<Error><Code>NoSuchConfiguration</Code></Error>"
        elif request.method == "GET":
            return 200, {}, configurations[key]
        else:
            del configurations[key]
        return 204, {}, ""

    S3Response._bucket_response = respond_with_metrics
