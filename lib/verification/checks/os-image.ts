import { joinAnd } from "../../common/messages";
import { DAY_MS } from "../../common/time";
import { passed, warned, type Check } from "../check";

/**
 * The age in days at which a member's operating system is reported as outdated. By then it may lack security fixes,
 * because new images appear every few weeks.
 */
const MAX_AGE_DAYS = 90;

export const osImage: Check = {
  id: "os-image",
  title: "age of the operating system",
  skip: ({ expectation }) =>
    expectation?.members.some(({ installedAt }) => installedAt !== undefined) === true
      ? undefined
      : "only known for members that were deployed to AWS",
  // eslint-disable-next-line @typescript-eslint/require-await -- this check sends no request
  run: async ({ expectation }) => {
    const oldest = Date.now() - MAX_AGE_DAYS * DAY_MS;
    const old = (expectation?.members ?? []).flatMap(({ name, installedAt }) =>
      installedAt !== undefined && Date.parse(installedAt) < oldest
        ? [`${name} on ${installedAt.slice(0, 10)}`]
        : [],
    );
    if (old.length === 0) return [passed(`installed in the last ${MAX_AGE_DAYS} days`)];
    return [
      warned(
        `installed more than ${MAX_AGE_DAYS} days ago: ${joinAnd(old)}`,
        "Replace the members, one at a time, to get the latest image. If you install updates regularly, use `--skip os-image`.",
      ),
    ];
  },
};
