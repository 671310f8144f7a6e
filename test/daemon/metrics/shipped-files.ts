/** Reads the alert rules and the Grafana dashboard that the packages install, and runs Debian's promtool. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { PROJECT, sourceText } from "../../sources.js";

export const RULES = "packaging/monitoring/alerts.yml";
export const PROMETHEUS_PROGRAMS = join(PROJECT, "build/prometheus/usr/bin");

export interface Rule {
  readonly name: string;
  readonly severity: string;
  readonly duration: string;
  readonly summary: string;
  readonly command: string;
}

export function rules(): readonly Rule[] {
  const [, ...texts] = sourceText(RULES).split("- alert: ");
  return texts.map((text) => {
    const field = (key: string) => new RegExp(`^ +${key}: "?(.*?)"?$`, "m").exec(text)?.[1] ?? "";
    const [name = ""] = text.split("\n");
    return {
      name,
      severity: field("severity"),
      duration: field("for"),
      summary: field("summary"),
      command: field("command"),
    };
  });
}

/** Returns the queries of the dashboard's panels, with the variables filled in as Grafana does for the job "tswarm" and all services. */
export function grafanaQueries(): readonly string[] {
  const { panels } = JSON.parse(sourceText("packaging/monitoring/grafana.json")) as {
    readonly panels: readonly { readonly targets?: readonly { readonly expr: string }[] }[];
  };
  return panels
    .flatMap(({ targets = [] }) => targets)
    .map(({ expr }) =>
      expr.replaceAll("$job", "tswarm").replaceAll("$service", ".*").replaceAll("$__rate_interval", "10s"),
    );
}

/** Returns the names of tswarm's metrics in a text, sorted and without the suffixes of summaries. */
export function metricNames(text: string): readonly string[] {
  const names = text.match(/\bt?swarm_(?!id\b)[a-z_]+/g) ?? [];
  return [...new Set(names.map((name) => name.replace(/_(sum|count)$/, "")))].sort();
}

/** @returns what promtool complains of; "" when it succeeds */
export function promtool(args: readonly string[], input = ""): string {
  const { status, stdout, stderr, error } = spawnSync(join(PROMETHEUS_PROGRAMS, "promtool"), args, {
    input,
    encoding: "utf8",
  });
  if (error) throw error;
  return status === 0 ? "" : `status ${status}: ${stdout}${stderr}`;
}
