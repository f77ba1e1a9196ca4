"""Terraform suspends versioning before it empties a bucket.

AWS: a request with a version ID then still deletes only that version.
https://docs.aws.amazon.com/AmazonS3/latest/userguide/DeletingObjectsfromVersioningSuspendedBuckets.html
moto: deletes all versions, and crashes if one is a delete marker, as after a restore.
"""

from moto.s3.models import S3Backend


def install() -> None:
    delete_object = S3Backend.delete_object

    def delete_version(self, bucket_name, key_name, version_id=None, bypass=False):
        bucket = self.get_bucket(bucket_name)
        status = bucket.versioning_status
        if status == "Suspended" and version_id not in (None, "null"):
            bucket.versioning_status = "Enabled"
        try:
            return delete_object(self, bucket_name, key_name, version_id, bypass)
        finally:
            bucket.versioning_status = status

    S3Backend.delete_object = delete_version
