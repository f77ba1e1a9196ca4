"""The permissions that deploys need.

AWS: checks the policies of whoever deploys. moto: lets administrators do everything.

The emulator records which permissions AWS would check for the requests of Terraform. A POST request to
/deploy-permissions compares the policy in its body with them, or with the requests in its body.

If the access key of a request is the name of an IAM user, the emulator refuses what that user's policies do not allow.
"""

import json
import re
import sys
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

import flask
from access_control import deploying_role, document_of
from ec2_ids import named_resources
from moto.core.authorization import ActionAuthenticatorMixin
from moto.core.models import DEFAULT_ACCOUNT_ID
from moto.core.responses import BaseResponse
from moto.core.utils import camelcase_to_underscores
from moto.iam.models import iam_backends
from moto.kms.models import kms_backends
from moto.s3.exceptions import S3AccessDeniedError
from policies import Decision, as_list, evaluate, matches
from refusals import access_denied
from required_tags import EC2_RESOURCES
from werkzeug import Request, Response


class Permission(NamedTuple):
    action: str
    resource: str = "*"
    context: tuple[tuple[str, str], ...] = ()


recorded: dict[Permission, None] = {}
"""In the order of the requests."""

S3_SETTINGS = {
    "accelerate": "AccelerateConfiguration",
    "acl": "BucketAcl",
    "cors": "BucketCORS",
    "encryption": "EncryptionConfiguration",
    "lifecycle": "LifecycleConfiguration",
    "logging": "BucketLogging",
    "metrics": "MetricsConfiguration",
    "object-lock": "BucketObjectLockConfiguration",
    "ownershipControls": "BucketOwnershipControls",
    "policy": "BucketPolicy",
    "publicAccessBlock": "BucketPublicAccessBlock",
    "replication": "ReplicationConfiguration",
    "requestPayment": "BucketRequestPayment",
    "tagging": "BucketTagging",
    "versioning": "BucketVersioning",
    "website": "BucketWebsite",
}
"""Names of the actions without Get or Put, by the parameter of the request.
https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazons3.html
"""

S3_CONTROL_TAGS = "/v20180820/tags/"
"""Followed by the ARN of a bucket."""


def install() -> None:
    authorize = ActionAuthenticatorMixin._authenticate_and_authorize_action

    def check(self: BaseResponse, *args: Any, **kwargs: Any) -> None:
        if "Terraform" in flask.request.headers.get("User-Agent", ""):
            recorded.update(dict.fromkeys(permissions(self)))
        access_key = re.search(r"Credential=([^/]*)/", flask.request.headers.get("Authorization", ""))
        if access_key and access_key[1] in iam().users:
            enforce(iam().users[access_key[1]], self)
        elif role := deploying_role():
            enforce(role, self)
        authorize(self, *args, **kwargs)

    ActionAuthenticatorMixin._authenticate_and_authorize_action = check


def iam() -> Any:
    return iam_backends[DEFAULT_ACCOUNT_ID]["global"]


def enforce(user: Any, response: BaseResponse) -> None:
    documents = [document_of(policy) for policy in (*user.managed_policies.values(), *user.policies.values())]
    for needed in permissions(response):
        if is_allowed(documents, needed):
            continue
        message = f"User: {user.arn} is not authorized to perform: {needed.action} on resource: {needed.resource}"
        # The provider ignores some refusals, and moto's error for S3 does not name the action.
        print(f"emulator: {message}", file=sys.stderr)
        raise S3AccessDeniedError() if response.service_name == "s3" else access_denied(response.service_name, message)


def is_allowed(documents: list[str], needed: Permission) -> bool:
    context = {"aws:principalaccount": DEFAULT_ACCOUNT_ID, **dict(needed.context)}
    return evaluate(documents, needed.action, needed.resource, context) is Decision.ALLOWED


@Request.application
def compare(request: Request) -> Response:
    body = json.loads(request.get_data(as_text=True))
    policy = json.dumps(body["policy"])
    needed = [Permission(*each) for each in body.get("requests", recorded)]
    granted = [action for each in json.loads(policy)["Statement"] for action in as_list(each["Action"])]
    missing = [f"{each.action} {each.resource}" for each in needed if not is_allowed([policy], each)]
    unused = [pattern for pattern in granted if not any(matches(pattern, each.action) for each in needed)]
    return Response(json.dumps({"missing": missing, "unused": unused}))


def permissions(response: BaseResponse) -> Iterator[Permission]:
    service = re.search(r"Credential=[^/]*/\d+/[^/]*/([^/]*)/", flask.request.headers["Authorization"])[1]
    if flask.request.path.startswith(S3_CONTROL_TAGS):
        action = {"GET": "ListTagsForResource", "POST": "TagResource", "DELETE": "UntagResource"}[flask.request.method]
        yield Permission(f"s3:{action}", flask.request.path.removeprefix(S3_CONTROL_TAGS))
        return
    if service == "s3":
        yield from s3_permissions(flask.request.method, flask.request.path, flask.request.args)
        return
    action = f"{service}:{response._get_action()}"
    if service == "ec2":
        yield from ec2_permissions(action, response)
    elif service == "iam":
        yield from iam_permissions(action, response)
    elif service == "kms":
        yield from kms_permissions(action, response)
    elif service == "monitoring":
        yield from alarm_permissions(f"cloudwatch:{response._get_action()}", response)
    elif action == "ssm:GetParameter":
        yield Permission(action, f"arn:aws:ssm:{response.region}::parameter{json.loads(response.body)['Name']}")
    # https://docs.aws.amazon.com/STS/latest/APIReference/API_GetCallerIdentity.html: no permissions are required.
    elif action != "sts:GetCallerIdentity":
        yield Permission(action)


def s3_permissions(method: str, path: str, parameters: Any) -> Iterator[Permission]:
    bucket, _, key = path.lstrip("/").partition("/")
    arn = f"arn:aws:s3:::{bucket}/{key}" if key else f"arn:aws:s3:::{bucket}"
    setting = next((S3_SETTINGS[name] for name in parameters if name in S3_SETTINGS), None)
    verb = {"HEAD": "Get", "GET": "Get", "PUT": "Put", "POST": "Put", "DELETE": "Delete"}[method]
    if key:
        version = "Version" if "versionId" in parameters and verb != "Put" else ""
        yield Permission(f"s3:{verb}Object{version}{'Tagging' if 'tagging' in parameters else ''}", arn)
        if verb == "Put" and "x-amz-server-side-encryption-aws-kms-key-id" in flask.request.headers:
            # Both for multipart uploads: https://docs.aws.amazon.com/AmazonS3/latest/userguide/mpuoverview.html#mpuAndPermissions
            for action in ("kms:GenerateDataKey", "kms:Decrypt"):
                yield Permission(action, "*", (("kms:encryptioncontext:aws:s3:arn", arn),))
    elif setting == "BucketPolicy":
        yield Permission(f"s3:{verb}{setting}", arn)
    elif setting is not None:
        yield Permission(f"s3:{'Get' if verb == 'Get' else 'Put'}{setting}", arn)
    elif "delete" in parameters:
        yield Permission("s3:DeleteObject", f"{arn}/any")
        yield Permission("s3:DeleteObjectVersion", f"{arn}/any")
    elif verb == "Get":
        yield Permission("s3:ListBucketVersions" if "versions" in parameters else "s3:ListBucket", arn)
    else:
        yield Permission("s3:CreateBucket" if verb == "Put" else "s3:DeleteBucket", arn)
        # https://docs.aws.amazon.com/AmazonS3/latest/API/API_CreateBucketConfiguration.html
        if b"<Tags>" in flask.request.data:
            yield Permission("s3:TagResource", arn)


def ec2_permissions(action: str, response: BaseResponse) -> Iterator[Permission]:
    """AWS checks each resource that a request creates or names."""
    if action.startswith(("ec2:Describe", "ec2:GetSubnetCidrReservations", "ec2:DeleteSubnetCidrReservation")):
        yield Permission(action)
        return
    parameters = {name: str(values[0]) for name, values in response.querystring.items()}
    name = action.removeprefix("ec2:")
    arn = f"arn:aws:ec2:{response.region}:{DEFAULT_ACCOUNT_ID}"
    new_tags = response._parse_tag_specification()
    created = EC2_RESOURCES.get(camelcase_to_underscores(name), [])
    for kind in created:
        context = tag_context(new_tags.get(kind, {}).items(), "request")
        yield Permission(action, f"{arn}:{kind}/*", context)
        if context:
            yield Permission("ec2:CreateTags", f"{arn}:{kind}/*", (*context, ("ec2:createaction", name)))
    for profile in iam().instance_profiles.values():
        if {profile.name, profile.arn} & {parameters.get(f"IamInstanceProfile.{key}") for key in ("Name", "Arn")}:
            yield from (pass_role(role.name) for role in profile.roles)
    if name == "CreateVpcEndpoint" and parameters.get("PrivateDnsEnabled") == "true":
        # A dependent action: https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazonec2.html
        yield Permission("route53:AssociateVPCWithHostedZone")
    added = [(tag["Key"], tag.get("Value", "")) for tag in response._get_param("Tags") or []]
    named = list(named_resources(parameters, response.region))
    for resource, tags in named:
        yield Permission(action, f"{arn}:{resource}", tag_context(tags.items()) + tag_context(added, "request"))
    if not named and not created:
        yield Permission(action)


def iam_permissions(action: str, response: BaseResponse) -> Iterator[Permission]:
    """https://docs.aws.amazon.com/IAM/latest/UserGuide/access_policies_boundaries.html"""
    role, profile = (response._get_param(name) for name in ("RoleName", "InstanceProfileName"))
    if not role and not profile:
        yield Permission(action, response._get_param("PolicyArn", "*"))
        return
    kind, name = ("instance-profile", profile) if profile else ("role", role)
    found = find_in_iam(kind, name)
    arn = found.arn if found else iam_arn(kind, name, response._get_param("Path", "/"))
    context = tag_context((tag["Key"], tag["Value"]) for tag in found.tags) if found and not profile else ()
    boundary = response._get_param("PermissionsBoundary") or getattr(found, "permissions_boundary_arn", None)
    yield Permission(action, arn, (*context, ("iam:permissionsboundary", boundary)) if boundary else context)
    if action.startswith("iam:Create"):
        yield Permission(action.replace("Create", "Tag"), arn)
    if action == "iam:AddRoleToInstanceProfile":
        yield pass_role(role)


def find_in_iam(kind: str, name: str) -> Any:
    existing = iam().roles if kind == "role" else iam().instance_profiles
    return next((each for each in existing.values() if each.name == name), None)


def iam_arn(kind: str, name: str, path: str = "/") -> str:
    return f"arn:aws:iam::{DEFAULT_ACCOUNT_ID}:{kind}{path}{name}"


def pass_role(name: str) -> Permission:
    role = find_in_iam("role", name)
    arn = role.arn if role else iam_arn("role", name)
    return Permission("iam:PassRole", arn, (("iam:passedtoservice", "ec2.amazonaws.com"),))


def alarm_permissions(action: str, response: BaseResponse) -> Iterator[Permission]:
    """https://docs.aws.amazon.com/AmazonCloudWatch/latest/APIReference/API_PutMetricAlarm.html"""
    prefix = f"arn:aws:cloudwatch:{response.region}:{DEFAULT_ACCOUNT_ID}:alarm:"
    if action != "cloudwatch:PutMetricAlarm":
        names = [response._get_param("AlarmName"), *response._get_param("AlarmNames", [])]
        arns = [prefix + name for name in names if name]
        yield from (Permission(action, arn) for arn in arns or [response._get_param("ResourceARN", "*")])
        return
    arn = prefix + response._get_param("AlarmName")
    if response._get_param("Tags"):
        yield Permission("cloudwatch:TagResource", arn)
    for target in response._get_param("AlarmActions"):
        yield Permission(action, arn, (("cloudwatch:alarmactions", target),))
        if ":automate:" in target:
            role = "aws-service-role/events.amazonaws.com/AWSServiceRoleForCloudWatchEvents"
            yield Permission("iam:CreateServiceLinkedRole", iam_arn("role", role))


def kms_permissions(action: str, response: BaseResponse) -> Iterator[Permission]:
    parameters = json.loads(response.body)
    alias = parameters.get("AliasName")
    if alias is not None:
        yield Permission(action, f"arn:aws:kms:{response.region}:{DEFAULT_ACCOUNT_ID}:{alias}")
    key_id = parameters.get("KeyId", parameters.get("TargetKeyId"))
    if key_id is not None:
        yield key_permission(action, response.region, key_id)
    elif alias is None:
        yield Permission(action)
    if "Tags" in parameters and action == "kms:CreateKey":
        tags = ((tag["TagKey"], tag["TagValue"]) for tag in parameters["Tags"])
        yield Permission("kms:TagResource", "*", tag_context(tags, "request"))


def key_permission(action: str, region: str, key_id: str) -> Permission:
    backend = kms_backends[DEFAULT_ACCOUNT_ID][region]
    # Without checks, because the request can be for a missing key.
    key = backend.get_key_id(key_id)
    tags = backend.tagger.list_tags_for_resource(key)["Tags"]
    context = tag_context((tag["TagKey"], tag["TagValue"]) for tag in tags)
    return Permission(action, f"arn:aws:kms:{region}:{DEFAULT_ACCOUNT_ID}:key/{key}", context)


def tag_context(tags: Iterable[tuple[str, str]], of: str = "resource") -> tuple[tuple[str, str], ...]:
    return tuple((f"aws:{of}tag/{name}".lower(), value) for name, value in tags)
