import { createHash } from "node:crypto";
import { oneLine } from "../../common/messages";
import type { Outcome } from "../check";
import type { CheckReport, EndpointStatus, PrinterOptions, ProducedBy, VerificationReport } from "../report";
import { htmlStyle } from "./html-style";
import { renderJson } from "./json";
import {
  checksWith,
  groupResults,
  groupSkipped,
  raftIndexOf,
  roleOf,
  subjectOf,
  verdictOf,
  type ResultGroup,
} from "./summary";
import { escapeMarkup, humanizeBytes } from "./text";

/**
 * A page to keep, send or print, without scripts or external files. It contains the JSON report as `script#report`, and
 * the SHA-256 of the JSON file, which has a line feed at the end.
 *
 * The content security policy blocks scripts and requests, in case a name or an error contains markup. Only the style
 * with this hash applies: https://developer.mozilla.org/en-US/docs/Web/HTTP/Reference/Headers/Content-Security-Policy
 */
export function renderHtml(report: VerificationReport, options: PrinterOptions = {}): string {
  const json = renderJson(report, { producedBy: options.producedBy });
  const policy = [
    "default-src 'none'",
    `style-src 'sha256-${sha256(htmlStyle).toString("base64")}'`,
    // Without an icon, browsers request /favicon.ico.
    "img-src data:",
    "base-uri 'none'",
    "form-action 'none'",
  ].join("; ");
  return markup`<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8" />
<meta http-equiv="Content-Security-Policy" content="${policy}" />
<meta name="viewport" content="width=device-width, initial-scale=1" />
<meta name="color-scheme" content="light dark" />
<meta name="referrer" content="no-referrer" />
<title>${verdictOf(report)} – ${utc(report.startedAt)}</title>
<link rel="icon" href="data:," />
<style>${new Markup(htmlStyle)}</style>
</head>
<body>
<main>
${header(report, options.producedBy)}
${attentionSection(report.checks)}
${membersSection(report.endpoints)}
${passedSection(report.checks)}
${skippedSection(report.checks)}
</main>
<footer>
<p>SHA-256 of the JSON report in this file: <code>${sha256(`${json}\n`).toString("hex")}</code></p>
</footer>
<script type="application/json" id="report">${new Markup(inScript(json))}</script>
</body>
</html>`.text;
}

function header(report: VerificationReport, producedBy: ProducedBy | undefined): Markup {
  const { verdict, startedAt, tookMs, endpoints, checks } = report;
  const answered = endpoints.filter(({ status }) => status !== undefined).length;
  const clusterIds = new Set(endpoints.flatMap(({ status }) => status?.clusterId ?? []));
  const sign = { healthy: "✓", unhealthy: "✗", unreachable: "?" }[verdict];
  const count = (outcome: Outcome): number => checksWith(checks, outcome).length;
  const warnings = count("warned");
  const by = producedBy === undefined ? nothing : markup` by ${producedBy.name} ${producedBy.version}`;
  return markup`<header class="${verdict}">
<p class="kind">etcd cluster verification${by}</p>
<h1><span aria-hidden="true">${sign}</span> ${capitalized(verdictOf(report))}</h1>
<dl>
${[
  fact(
    "Time",
    markup`<time datetime="${startedAt.toISOString()}">${utc(startedAt)}</time>, ${(tookMs / 1000).toFixed(1)} s`,
  ),
  ...(clusterIds.size === 1 ? [fact("Cluster ID", markup`<code>${[...clusterIds].join()}</code>`)] : []),
  fact("Members", markup`${answered} of ${endpoints.length} responded`),
  fact(
    "Checks",
    markup`${count("passed")} passed, ${count("failed")} failed, ${warnings} ${warnings === 1 ? "warning" : "warnings"}, ${count("skipped")} skipped`,
  ),
]}
</dl>
</header>`;
}

function fact(name: string, value: Markup): Markup {
  return markup`<div><dt>${name}</dt><dd>${value}</dd></div>`;
}

/** `2026-11-22 07:00:00 UTC` */
function utc(date: Date): string {
  return `${date.toISOString().slice(0, 19).replace("T", " ")} UTC`;
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/**
 * Escapes characters that could end the script element, or that XML does not allow:
 * https://html.spec.whatwg.org/#restrictions-for-contents-of-script-elements
 */
function inScript(json: string): string {
  return json.replace(
    /[<>&\uFFFE\uFFFF]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

function sha256(text: string): Buffer {
  return createHash("sha256").update(text).digest();
}

const columns = [
  "Member",
  "ID",
  "Version",
  "Role",
  "Raft term",
  "Raft index",
  "Revision",
  "DB size",
  "Response time",
] as const;

/** The status of each member. */
function membersSection(endpoints: readonly EndpointStatus[]): Markup {
  return markup`<section>
<h2>Members</h2>
<table>
<thead><tr>${columns.map((column) => markup`<th scope="col">${column}</th>`)}</tr></thead>
<tbody>
${endpoints.map(row)}
</tbody>
</table>
</section>`;
}

function row({ endpoint, member, status, problem, tookMs }: EndpointStatus): Markup {
  const name =
    member === undefined
      ? markup`<code>${endpoint}</code>`
      : markup`<strong>${member}</strong> <code>${endpoint}</code>`;
  const head = markup`<th scope="row">${name}</th>`;
  const responseTime = cell(8, `${Math.round(tookMs)} ms`);
  if (status === undefined)
    return markup`<tr class="failed">${head}<td class="problem" colspan="${columns.length - 2}">${problem?.message ?? "no status"}</td>${responseTime}</tr>`;
  return markup`<tr>${head}${[
    cell(1, markup`<code>${status.memberId}</code>`),
    cell(2, status.version),
    cell(3, roleOf(status)),
    cell(4, String(status.raftTerm)),
    cell(5, raftIndexOf(status)),
    cell(6, String(status.revision)),
    cell(7, humanizeBytes(status.dbSizeBytes)),
    responseTime,
  ]}</tr>`;
}

/** Narrow screens show the label instead of the table header. */
function cell(column: number, value: Markup | string): Markup {
  return markup`<td data-label="${columns[column] ?? ""}">${value}</td>`;
}

const signs: Readonly<Record<Outcome, string>> = { passed: "✓", warned: "!", failed: "✗", skipped: "–" };
const words: Readonly<Record<Outcome, string>> = {
  passed: "passed",
  warned: "warning",
  failed: "failed",
  skipped: "skipped",
};

/** Failures, then warnings, with their remedies. */
function attentionSection(checks: readonly CheckReport[]): Markup {
  return section("Needs attention", "attention", checksWith(checks, "failed", "warned").map(attentionItem));
}

function passedSection(checks: readonly CheckReport[]): Markup {
  return section("Passed", "checks", checksWith(checks, "passed").map(otherItem));
}

/** Skipped checks, and members that other checks skipped. */
function skippedSection(checks: readonly CheckReport[]): Markup {
  const others = checks.filter(({ outcome }) => outcome !== "skipped");
  return section("Skipped", "checks", [
    ...checksWith(checks, "skipped").map(otherItem),
    ...groupSkipped(others).map(
      ({ subject, reason, checkIds }) =>
        markup`<li class="skipped"><h3>${signOf("skipped")} ${labeled(subject, reason)}</h3><div class="seen">skipped by ${checkIds.join(", ")}</div></li>`,
    ),
  ]);
}

function section(heading: string, listClass: string, items: readonly Markup[]): Markup {
  return items.length === 0
    ? nothing
    : markup`<section>
<h2>${heading}</h2>
<ul class="${listClass}">
${items}
</ul>
</section>`;
}

function otherItem(check: CheckReport): Markup {
  return markup`<li class="${check.outcome}">${titleOf(check)}<div class="seen">${resultsOf(check, check.outcome)}</div></li>`;
}

function attentionItem(check: CheckReport): Markup {
  const problems = groupResults(
    check.results.filter(({ outcome }) => outcome === "failed" || outcome === "warned"),
  );
  return markup`<li class="${check.outcome}">${titleOf(check)}
${problems.map((group) => markup`<div class="finding">${sentence(group, group.subject)}${remedyOf(group)}</div>`)}
<div class="seen">${resultsOf(check, "passed")}</div></li>`;
}

function titleOf({ outcome, title, id }: CheckReport): Markup {
  return markup`<h3>${signOf(outcome)} ${title} <code>${id}</code></h3>`;
}

function signOf(outcome: Outcome): Markup {
  return markup`<span class="sign" role="img" aria-label="${words[outcome]}">${signs[outcome]}</span>`;
}

/** The results with this outcome. Members are only named if the results differ. */
function resultsOf({ results }: CheckReport, selected: Outcome): Markup[] {
  return groupResults(results.filter(({ outcome }) => outcome === selected)).map((group) => {
    const isAll = group.results.length === results.length && isSame(group);
    const text = isAll ? markup`${group.reason}` : sentence(group, shortSubject(group));
    return markup`<div>${text}${remedyOf(group)}</div>`;
  });
}

/** A finding; if it summarizes several results, they can be expanded. */
function sentence({ isAbridged, reason, results }: ResultGroup, subject: string | undefined): Markup {
  const line = labeled(subject, reason);
  return isAbridged
    ? markup`<details><summary>${line}</summary><ul>
${results.map((result) => markup`<li>${labeled(subjectOf(result), result.reason)}</li>`)}
</ul></details>`
    : line;
}

function labeled(subject: string | undefined, reason: string): Markup {
  return subject === undefined
    ? markup`${reason}`
    : markup`<span class="subject">${subject}:</span> ${reason}`;
}

function remedyOf({ remedy }: ResultGroup): Markup {
  return remedy === undefined ? nothing : markup`<p class="remedy">${remedy}</p>`;
}

/** Without the endpoint, which is in the table of members. */
function shortSubject({ results, subject }: ResultGroup): string | undefined {
  const [only, ...others] = results;
  return only !== undefined && others.length === 0 ? subjectOf(only) : subject;
}

function isSame({ reason, results }: ResultGroup): boolean {
  return results.every((result) => result.reason === reason);
}

/** Escaped text. */
class Markup {
  constructor(readonly text: string) {}
}

/** Template tag that escapes all values but those of type Markup. */
export function markup(
  strings: TemplateStringsArray,
  ...values: readonly (string | number | Markup | readonly Markup[])[]
): Markup {
  const written = values.map((value) => {
    if (value instanceof Markup) return value.text;
    return typeof value === "object"
      ? value.map(({ text }) => text).join("\n")
      : escapeMarkup(oneLine(String(value)));
  });
  return new Markup(String.raw({ raw: strings }, ...written));
}

export const nothing = new Markup("");
