import { commonNameOf, settle } from "../../client";
import { quotedCommand } from "../../common/advice";
import { isPlainText } from "../addresses";
import {
  checkEach,
  failed,
  notApplicable,
  passed,
  permanentFailure,
  skipIfFull,
  unfinished,
  warned,
  type Check,
  type CheckContext,
  type CheckedMember,
  type Finding,
} from "../check";
import { gatewayHasUser, gatewayStatus } from "../probes/member-http";
import { readAuthEnabled, unanswered } from "./authentication";

const OR_SKIP = "To leave the gateway unchecked, use --skip gateway-access.";
const RISK = "a client certificate without a common name gets the permissions of the member's user";

/**
 * Checks that etcd's HTTP gateway rejects anonymous requests when authentication is enabled. The risk is that they run
 * as the etcd user named in the member's server certificate.
 */
export const gatewayAccess: Check = {
  id: "gateway-access",
  title: "HTTP gateway permissions",
  skip: ({ members }) =>
    members.every(({ endpoint }) => isPlainText(endpoint.url)) ? "plain text" : undefined,
  // During the alarm NOSPACE, old releases serve the test request to any client. `authentication` warns about them.
  run: (context) =>
    checkEach(
      context,
      (member, status) => skipIfFull(status) ?? checkGateway(context, member, status.version),
    ),
};

export const turnOffGatewayRemedy = (expectation: CheckContext["expectation"]): string =>
  expectation?.hasManagedPki === undefined
    ? "If no client needs the gateway, set --enable-grpc-gateway=false."
    : `If no client needs the gateway, set \`enableGrpcGateway: false\` in etcd.settings, and run ${quotedCommand("up")}.`;

async function checkGateway(context: CheckContext, member: CheckedMember, version: string): Promise<Finding> {
  const { expectation, tls } = context;
  const enabled = await settle(readAuthEnabled(context, member));
  if (!enabled.ok) return unanswered(enabled.problem);
  if (!enabled.value) return notApplicable("authentication is not enabled");
  const status = await gatewayStatus(member.endpoint, context);
  if (status === undefined) return unfinished("no response over HTTP", `Check again. ${OR_SKIP}`);
  if (status === 404) return passed("the gateway is off");
  const turnOff = turnOffGatewayRemedy(expectation);
  // The gateway connects to etcd with the server certificate, unless `--client-cert-file` (since 3.5) is set.
  if (version.startsWith("3.4.")) return warned(`with etcd 3.4, ${RISK}`, turnOff);
  if (expectation?.hasManagedPki === false) return withOwnCertificates(expectation);
  const client = { ...tls, ...expectation?.gatewayClient?.() };
  if (commonNameOf(client) !== undefined) {
    return unfinished("requires a client certificate without a common name", `${turnOff} ${OR_SKIP}`);
  }
  const hasUser = await gatewayHasUser(member.endpoint, { ...context, tls: client });
  if (hasUser === undefined) {
    return unfinished("the gateway did not serve the request", `Check again. ${OR_SKIP}`);
  }
  if (!hasUser) {
    return { ...passed("rejects requests without a password"), kind: "gateway-rejects-anonymous" };
  }
  return failed(RISK, expectation?.hasManagedPki === true ? `Run ${quotedCommand("up")}.` : turnOff);
}

/** Returns the finding for a gateway that has no certificate of its own. `auth: true` turns it off. */
function withOwnCertificates(expectation: NonNullable<CheckContext["expectation"]>): Finding {
  const reason = `with your own certificates, ${RISK}`;
  if (expectation.auth !== true) return warned(reason, turnOffGatewayRemedy(expectation));

  const remedy = `To turn the gateway off, run ${quotedCommand("roll")}.`;
  return expectation.isRollPending === true ? warned(reason, remedy) : permanentFailure(reason, remedy);
}
