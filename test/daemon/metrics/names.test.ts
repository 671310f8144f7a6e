/** The catalog of metrics, the code, the alert rules and the Grafana dashboard name the same metrics. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { METRICS } from "../../../src/model/metrics/catalog.js";
import { projectFiles, sourceText } from "../../sources.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { grafanaQueries, metricNames, promtool, RULES, rules } from "./shipped-files.js";

const NAMES = Object.keys(METRICS).sort();

test("the code writes every metric of the catalog", (t) => {
  const ofFeatures = projectFiles("src/manager").filter((path) => path.endsWith("-series.ts"));
  const code = [...projectFiles("src/daemon/metrics"), ...projectFiles("src/manager/metrics"), ...ofFeatures].map(
    sourceText,
  );
  t.deepEqual(metricNames(code.join("\n")), NAMES);
});

test("the rules and the dashboard use only metrics and labels that exist", (t) => {
  const text = `${sourceText(RULES)}${sourceText("packaging/monitoring/grafana.json")}`;
  t.deepEqual(
    metricNames(text).filter((name) => !NAMES.includes(name)),
    [],
  );
  const selectors = [sourceText(RULES), ...grafanaQueries()].join("\n").matchAll(/\b(t?swarm_\w+)\{(.*?)\}/g);
  for (const [selector, name, matchers] of selectors) {
    const known: readonly string[] = ["job", ...METRICS[metricNames(name!)[0] as keyof typeof METRICS].labels];
    for (const [label] of matchers!.matchAll(/\w+(?=[=!]~?=?")/g)) t.true(known.includes(label), selector);
  }
});

test("tswarm's own metrics follow Prometheus' naming conventions", (t) => {
  const own = Object.entries(METRICS).filter(([name]) => name.startsWith("tswarm_"));
  const text = own.map(([name, { type, help }]) => {
    return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${name}${type === "summary" ? "_count" : ""} 1\n`;
  });
  t.is(promtool(["check", "metrics"], text.join("")), "");
});

test("every query of the dashboard parses", (t) => {
  const file = join(temporaryDirectory(t), "queries.yml");
  const asRules = grafanaQueries().map((expr, index) => ({ record: `query${index}`, expr }));
  // JSON is YAML.
  writeFileSync(file, JSON.stringify({ groups: [{ name: "dashboard", rules: asRules }] }));
  t.is(promtool(["check", "rules", file]), "");
});

test("every alert has a severity, a summary and a command that exists", (t) => {
  const manual = sourceText("docs/tsctl.md");
  for (const { name, severity, summary, command } of rules()) {
    t.regex(severity, /^(warning|critical)$/, name);
    t.true(summary !== "" && command !== "", name);
    const [called] = /tsctl(?: [a-z][a-z-]*)+/.exec(command) ?? [];
    if (called) t.true(manual.includes(`<!-- generated: ${called} -->`), `${name}: ${called}`);
  }
});
