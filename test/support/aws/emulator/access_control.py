"""Policies of roles, buckets and endpoints.

AWS: every request is checked against the caller's policies with their conditions and its permissions boundary, and
a request to S3 against the bucket's policy too, and against that of the gateway endpoint through which it comes. Reading or writing an object that is encrypted with a KMS key needs permission for
that key.
moto: checks nothing unless told to; then statements with a condition deny whatever the condition says, `?` is
no wildcard, and KMS keys are not asked for. A bucket policy with a conditional Deny makes it refuse every
request.

A request with a session token is a role's, and is checked. One without comes from whoever deploys. Here, only
bucket policies apply to it; deploy_permissions.py checks the user's own.
"""

import os
from typing import Any

import flask
from moto import settings
from moto.core.authorization import ActionAuthenticatorMixin
from moto.core.models import DEFAULT_ACCOUNT_ID
from moto.ec2.models import ec2_backends
from moto.ec2.models.vpcs import VPCEndPoint
from moto.iam.access_control import IAMRequestBase, PermissionResult, S3IAMRequest
from moto.iam.models import Policy, iam_backends
from moto.kms.models import kms_backends
from moto.s3.exceptions import BucketAccessDeniedError, S3AccessDeniedError
from moto.s3.models import FakeBucket
from moto.s3.responses import ACTION_MAP, S3Response
from moto.sts.models import sts_backends
from policies import Context, Decision, evaluate

KMS = "aws:kms"
SSE_HEADER = "x-amz-server-side-encryption"

THROUGH_ENDPOINT = "x-emulator-through-gateway-endpoint"
"""Header that proxies add to requests from the VPC."""


def install() -> None:
    load_managed_policies()
    check_roles_from_the_start()
    sign_what_was_sent()
    IAMRequestBase.check_action_permitted = check_action_permitted
    FakeBucket.get_permission = bucket_permission
    # moto takes this request for ListBucket.
    ACTION_MAP["BUCKET"]["GET"]["encryption"] = "GetEncryptionConfiguration"
    ask_for_kms_keys()
    hide_missing_objects()


def load_managed_policies() -> None:
    """AWS: has managed policies, such as AmazonSSMManagedInstanceCore. moto: only with this option."""
    os.environ["MOTO_IAM_LOAD_MANAGED_POLICIES"] = "true"


def check_roles_from_the_start() -> None:
    settings.INITIAL_NO_AUTH_ACTION_COUNT = 0
    authorize = ActionAuthenticatorMixin._authenticate_and_authorize_action

    def authorize_roles(self: Any, request_class: type, resource: str = "*") -> None:
        if is_of_role(self):
            authorize(self, request_class, resource)
        elif THROUGH_ENDPOINT in flask.request.headers:
            if not endpoint_lets_through(self.current_account, f"s3:{self._get_action()}", resource):
                raise S3AccessDeniedError()

    ActionAuthenticatorMixin._authenticate_and_authorize_action = authorize_roles


def sign_what_was_sent() -> None:
    """
    AWS: signs the encoded query. moto: the decoded one, so that requests with `prefix=a%2F` fail.
    """
    init = IAMRequestBase.__init__

    def init_with_raw_path(self: IAMRequestBase, *args: Any, **kwargs: Any) -> None:
        init(self, *args, **kwargs)
        self._path = flask.request.environ["RAW_URI"]

    IAMRequestBase.__init__ = init_with_raw_path


def is_of_role(response: Any) -> bool:
    return "X-Amz-Security-Token" in response.headers and deploying_role() is None


def deploying_role() -> Any:
    """The request's role if its session has the name `deployer`. deploy_permissions.py checks it like a user."""
    token = flask.request.headers.get("X-Amz-Security-Token")
    for session in sts_backends[DEFAULT_ACCOUNT_ID]["global"].assumed_roles:
        if session.session_token == token and session.session_name == "deployer":
            return iam_backends[DEFAULT_ACCOUNT_ID]["global"].get_role_by_arn(session.role_arn)
    return None


def check_action_permitted(self: IAMRequestBase, resource: str) -> None:
    if self._action == "sts:GetCallerIdentity":
        return
    if decision_for(self, self._action, resource, request_context()) is not Decision.ALLOWED:
        self._raise_access_denied()
    principal = {"aws:principalaccount": self.account_id}
    if not endpoint_lets_through(self.account_id, self._action, resource, principal):
        self._raise_access_denied()


def endpoint_lets_through(account_id: str, action: str, resource: str, principal: Context = {}) -> bool:
    """https://docs.aws.amazon.com/vpc/latest/privatelink/vpc-endpoints-access.html"""
    endpoint = gateway_endpoint(account_id)
    context = {**request_context(), **principal}
    return endpoint is None or (
        evaluate([endpoint.policy_document], action, resource, context) is Decision.ALLOWED
    )


def gateway_endpoint(account_id: str) -> VPCEndPoint | None:
    """The endpoint through which the current request comes. Assumes that there is at most one in all regions."""
    if THROUGH_ENDPOINT not in flask.request.headers:
        return None
    endpoints = (
        endpoint
        for backend in list(ec2_backends[account_id].values())
        for endpoint in list(backend.vpc_end_points.values())
    )
    found = (each for each in endpoints if each.service_name.endswith(".s3") and each.state == "available")
    return next(found, None)


def decision_for(request: IAMRequestBase, action: str, resource: str, context: Context) -> Decision:
    context = {**context, "aws:principalaccount": request.account_id}
    documents = [document_of(policy) for policy in request._access_key.collect_policies()]
    decision = evaluate(documents, action, resource, context)
    boundary = request.backend.get_role(request._access_key._owner_role_name).permissions_boundary_arn
    if decision is not Decision.ALLOWED or boundary is None:
        return decision
    return evaluate([document_of(request.backend.get_policy(boundary))], action, resource, context)


def document_of(policy: Any) -> str:
    """The text of an attached or inline policy."""
    if not isinstance(policy, Policy):
        return policy
    return next(version.document for version in policy.versions if version.is_default)


def bucket_permission(bucket: FakeBucket, action: str, resource: str) -> PermissionResult:
    if bucket.policy is None:
        return PermissionResult.NEUTRAL
    # moto derives S3 actions from the HTTP method.
    action = action.replace("s3:HeadObject", "s3:GetObject")
    decision = evaluate([bucket.policy.decode()], action, resource, request_context())
    return {
        Decision.DENIED: PermissionResult.DENIED,
        Decision.ALLOWED: PermissionResult.PERMITTED,
        Decision.NEITHER: PermissionResult.NEUTRAL,
    }[decision]


def request_context() -> dict[str, str]:
    """
    Condition keys of the current request.
    https://docs.aws.amazon.com/AmazonS3/latest/userguide/amazon-s3-policy-keys.html
    """
    # The emulator's HTTP endpoint replaces the HTTPS endpoint of AWS.
    context = {"aws:securetransport": "true"}
    endpoint = gateway_endpoint(DEFAULT_ACCOUNT_ID)
    if endpoint is not None:
        context |= {"aws:sourcevpc": endpoint.vpc_id, "aws:sourcevpce": endpoint.id}
    for key in ("prefix", "delimiter", "max-keys"):
        if key in flask.request.args:
            context[f"s3:{key}"] = flask.request.args[key]
    for name, value in flask.request.headers.items():
        if name.lower().startswith("x-amz-"):
            context[f"s3:{name.lower()}"] = value
    return context


def ask_for_kms_keys() -> None:
    """https://docs.aws.amazon.com/AmazonS3/latest/userguide/UsingKMSEncryption.html#require-sse-kms"""
    get_object, put_object = S3Response.get_object, S3Response.put_object

    def get(self: S3Response) -> Any:
        key, _ = self._get_key()
        if key.encryption == KMS and is_of_role(self):
            check_kms_key(self, "kms:Decrypt", key.kms_key_id, is_true(key.bucket_key_enabled))
        return get_object(self)

    def put(self: S3Response) -> Any:
        rule = encryption_rule(self.backend.get_bucket(self.bucket_name))
        default = rule.get("ApplyServerSideEncryptionByDefault", {})
        algorithm = self.headers.get(SSE_HEADER, default.get("SSEAlgorithm"))
        if algorithm == KMS and is_of_role(self):
            key_id = self.headers.get(f"{SSE_HEADER}-aws-kms-key-id", default.get("KMSMasterKeyID"))
            bucket_key = self.headers.get(f"{SSE_HEADER}-bucket-key-enabled", rule.get("BucketKeyEnabled"))
            check_kms_key(self, "kms:GenerateDataKey", key_id, is_true(bucket_key))
        return put_object(self)

    S3Response.get_object, S3Response.put_object = get, put


def encryption_rule(bucket: FakeBucket) -> dict[str, Any]:
    return bucket.encryption["Rule"] if bucket.encryption else {}


def is_true(value: Any) -> bool:
    return str(value).lower() == "true"


def check_kms_key(response: S3Response, action: str, key_id: str | None, has_bucket_key: bool) -> None:
    if key_id is None:
        # The policy of the key aws/s3 allows access through S3 for the whole account.
        return
    bucket = f"arn:aws:s3:::{response.bucket_name}"
    context = {
        "kms:viaservice": f"s3.{response.region}.amazonaws.com",
        "kms:calleraccount": response.current_account,
        # https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucket-key.html#bucket-key-changes
        "kms:encryptioncontext:aws:s3:arn": bucket
        if has_bucket_key
        else f"{bucket}/{response.parse_key_name()}",
    }
    if decision_of(response, action, key_arn(response, key_id), context) is not Decision.ALLOWED:
        raise BucketAccessDeniedError(bucket=response.bucket_name)


def key_arn(response: S3Response, key_id: str) -> str:
    return kms_backends[response.current_account][response.region].describe_key(key_id).arn


def hide_missing_objects() -> None:
    """
    AWS: without permission to list the bucket, responds with "access denied" for missing objects. It is not documented whether a
    permission with a condition on `s3:prefix` is sufficient; the emulator assumes that it is not. moto: always "not found".
    https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObject.html
    """
    get_key = S3Response._get_key
    head_object = S3Response.head_object

    def get(self: S3Response, *args: Any, **kwargs: Any) -> Any:
        if is_hidden(self):
            raise BucketAccessDeniedError(bucket=self.bucket_name)
        return get_key(self, *args, **kwargs)

    def head(self: S3Response, *args: Any, **kwargs: Any) -> Any:
        answer = head_object(self, *args, **kwargs)
        return (403, {}, "") if is_hidden(self) else answer

    S3Response._get_key, S3Response.head_object = get, head


def is_hidden(response: S3Response) -> bool:
    """Whether the object is missing, and the caller has no permission to list the bucket."""
    if not is_of_role(response):
        return False
    if response.backend.get_object(response.bucket_name, response.parse_key_name()):
        return False
    bucket = f"arn:aws:s3:::{response.bucket_name}"
    return decision_of(response, "s3:ListBucket", bucket, request_context()) is not Decision.ALLOWED


def decision_of(response: S3Response, action: str, resource: str, context: Context) -> Decision:
    """Checks another action for the caller of a request to S3."""
    request = S3IAMRequest(
        account_id=response.current_account,
        method=response.method,
        path=response.path,
        data=response.data,
        body=response.raw_body,
        headers=response.headers,
        action=action,
    )
    return decision_for(request, action, resource, context)
