import type { Printer } from "../report";
import { renderJson } from "./json";
import { renderPrometheus } from "./prometheus";
import { renderTable } from "./table";

/** The output formats of a verification report. */
export const formats = ["table", "json", "prometheus"] as const;

export type Format = (typeof formats)[number];

export const printers: Readonly<Record<Format, Printer>> = {
  table: renderTable,
  json: renderJson,
  prometheus: renderPrometheus,
};
