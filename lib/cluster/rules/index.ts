import { awsRules } from "./aws";
import { awsNetworkRules } from "./aws-network";
import { clientRules } from "./clients";
import { etcdRules } from "./etcd";
import { expressionRules } from "./expressions";
import { memberRules } from "./members";
import type { Rule } from "./rule";
import { sizingRules } from "./sizing";
import { sshRules } from "./ssh";

/** All validation rules for a definition that go beyond its schema, such as constraints between several keys. */
export const RULES: readonly Rule[] = [
  ...memberRules,
  ...etcdRules,
  ...clientRules,
  ...awsNetworkRules,
  ...awsRules,
  ...sshRules,
  ...sizingRules,
  ...expressionRules,
];
