"""AWS: CreateBucket accepts tags, which the provider sends from version 6.23. moto: drops them."""

from typing import Any

import xmltodict
from moto.s3.responses import S3Response


def install() -> None:
    put = S3Response._bucket_response_put

    def put_with_tags(self: S3Response, request: Any, bucket_name: str, *args: Any) -> Any:
        response = put(self, request, bucket_name, *args)
        if self.body and not request.args:
            tags = xmltodict.parse(self.body, force_list=("Tag",))["CreateBucketConfiguration"].get("Tags")
            if tags:
                self.backend.put_bucket_tagging(bucket_name, {tag["Key"]: tag["Value"] or "" for tag in tags["Tag"]})
        return response

    S3Response._bucket_response_put = put_with_tags
