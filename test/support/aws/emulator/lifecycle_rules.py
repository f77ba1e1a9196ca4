"""AWS: reports NewerNoncurrentVersions of a lifecycle rule, for which Terraform waits. moto: drops it."""

from typing import Any

from moto.s3.models import FakeBucket
from moto.s3.responses import S3Response

EXPIRATION = "NoncurrentVersionExpiration"


def install() -> None:
    set_lifecycle, serialized = FakeBucket.set_lifecycle, S3Response.serialized

    def store(self: FakeBucket, rules: list[dict[str, Any]]) -> None:
        set_lifecycle(self, rules)
        for stored, rule in zip(self.rules, rules):
            stored.noncurrent_expiration = rule.get(EXPIRATION)

    def report(self: S3Response, action_result: Any) -> Any:
        result = action_result.result
        if self.data.get("Action") == "GetBucketLifecycleConfiguration" and isinstance(result, dict):
            for stored, rule in zip(self.backend.get_bucket_lifecycle(self.bucket_name), result["Rules"]):
                if stored.noncurrent_expiration:
                    rule[EXPIRATION] = stored.noncurrent_expiration
        return serialized(self, action_result)

    FakeBucket.set_lifecycle, S3Response.serialized = store, report
