/** Compares the tables of metrics and alerts in docs/reference/metrics.md with the catalog and the shipped rules. */
import test from "ava";
import { METRICS } from "../../src/model/metrics/catalog.js";
import { metricNames, rules } from "../daemon/metrics/shipped-files.js";
import { sourceText } from "../sources.js";
import { rows } from "./markdown.js";

const CELLS = rows(sourceText("docs/reference/metrics.md")).map((row) => row.split(/ ?\| ?/));

test("the manual lists every metric with its labels", (t) => {
  const listed = CELLS.flatMap(([names = "", labels = ""]) =>
    metricNames(names).map((name) => [name, labels.match(/\w+/g) ?? []]),
  );
  const defined = Object.entries(METRICS).map(([name, { labels }]) => [name, labels]);
  t.deepEqual(Object.fromEntries(listed), Object.fromEntries(defined));
});

test("the manual lists every alert with its severity and duration", (t) => {
  t.deepEqual(
    CELLS.filter(([name]) => name!.includes("`Tswarm")).map(([name, , duration]) => [name, duration]),
    rules().map(({ name, severity, duration }) => [
      severity === "critical" ? `**\`${name}\`**` : `\`${name}\``,
      duration,
    ]),
  );
});
