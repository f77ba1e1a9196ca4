/**
 * Records docs/lab.svg from `npm run lab`, and docs/tutorial.svg from a local cluster on the default ports:
 * node bin/run.js test/docs/record.ts
 */
import assert from "node:assert/strict";
import { execSync, spawnSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { delimiter, join } from "node:path";
import Handlebars from "handlebars";
import { packageRoot } from "../../lib/common/package-root";
import { temporaryFolder } from "../support/temporary-folder";

const SCREEN_SECONDS = 9;
const LINE_HEIGHT_PX = 19;
/** Monospace fonts are about 0.6 times as wide as their size, which is 14 px. */
const COLUMN_WIDTH_PX = 8.5;
const MARGIN_PX = 16;
/** Longer lines wrap, as on a terminal. */
const ROW = /.{1,120}|^$/gm;

const COLOURS: readonly (readonly [RegExp, string])[] = [
  [/^\$ /, "#79c0ff"],
  [/^✗|is unhealthy/, "#ff7b72"],
  [/is healthy|active \(running\)/, "#7ee787"],
  [/^# /, "#e3b341"],
];

/** Runs the commands, and returns what the terminal shows, screen by screen. */
function recordTutorial(folder: string): string[] {
  const env = { ...process.env, PATH: [join(packageRoot(), "bin"), process.env["PATH"]].join(delimiter) };
  const run = (line: string, code = 0): string => {
    const { status, stdout } = spawnSync("sh", ["-c", `${line} 2>&1`], {
      cwd: folder,
      env,
      encoding: "utf8",
    });
    assert.equal(status, code, stdout);
    return `$ ${line}\n${stdout.replaceAll(homedir(), "~")}`;
  };
  run("cdktf-etcd init");
  try {
    const up = run("cdktf-etcd up");
    const [, follower] = /^(\S+) .* follower /m.exec(up) ?? assert.fail(up);
    const [, pid] = new RegExp(`${follower}: started as process (\\d+)`).exec(up) ?? assert.fail(up);
    return [up, run(`kill -9 ${pid}`) + run("cdktf-etcd verify", 1), run("cdktf-etcd up")];
  } finally {
    run("cdktf-etcd down");
    rmSync(folder, { recursive: true });
  }
}

/** Returns the tour's screens, from the deploy on. */
function recordLab(): string[] {
  const output = execSync("npm run -s lab", { cwd: packageRoot(), encoding: "utf8" });
  return output
    .slice(output.indexOf("$ npx cdktf deploy"))
    .split(/^(?=\$ on etcd-0 grep)/m)
    .map((screen) => `# Emulated AWS: a real run of \`npm run lab\`, shortened and sped up\n${screen}`);
}

/** Shows the screens in a loop, line by line. Viewers without CSS animations show the first one. */
function toSvg(texts: readonly string[]): string {
  const screens = texts.map((text) => [...(text.trimEnd().match(ROW) ?? [])]);
  const seconds = screens.length * SCREEN_SECONDS;
  const percent = (time: number): string => `${((100 * time) / seconds).toFixed(1)}%`;
  const elements = screens.flatMap((lines, screen) => {
    let time = screen * SCREEN_SECONDS;
    const end = percent(time + SCREEN_SECONDS);
    return lines.map((line, row) => {
      const name = `l${screen}-${row}`;
      const frames = `0%{opacity:0}${percent(time)}{opacity:1}${end},100%{opacity:0}`;
      time += line.startsWith("$ ") ? 0.8 : 0.1;
      const fill = COLOURS.find(([pattern]) => pattern.test(line))?.[1] ?? "#e6edf3";
      return (
        `<style>@keyframes ${name}{${frames}}</style>` +
        `<text x="${MARGIN_PX}" y="${(row + 1.5) * LINE_HEIGHT_PX}" fill="${fill}" opacity="${screen === 0 ? 1 : 0}" ` +
        `style="animation-name:${name}" xml:space="preserve">${Handlebars.escapeExpression(line)}</text>`
      );
    });
  });
  const width = Math.max(...screens.flat().map((line) => line.length)) * COLUMN_WIDTH_PX + 2 * MARGIN_PX;
  const height = Math.max(...screens.map((lines) => lines.length)) * LINE_HEIGHT_PX + 2 * MARGIN_PX;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}">`,
    `<style>text{font:14px Menlo,Consolas,monospace;animation:${seconds}s step-end infinite}</style>`,
    '<rect width="100%" height="100%" rx="6" fill="#0d1117"/>',
    ...elements,
    "</svg>\n",
  ].join("\n");
}

const docs = join(packageRoot(), "docs");
writeFileSync(join(docs, "tutorial.svg"), toSvg(recordTutorial(temporaryFolder("demo"))));
writeFileSync(join(docs, "lab.svg"), toSvg(recordLab()));
