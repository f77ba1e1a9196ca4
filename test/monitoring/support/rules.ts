import { readFileSync } from "node:fs";
import { parse } from "yaml";

interface AlertRule {
  readonly alert: string;
  readonly for?: string;
  readonly annotations: { readonly summary: string; readonly runbook_url: string };
}

/** The alerts in a file of rules with one group. */
export function alertsIn(file: string): AlertRule[] {
  const { groups } = parse(readFileSync(file, "utf8")) as { groups: [{ rules: AlertRule[] }] };
  return groups[0].rules;
}
