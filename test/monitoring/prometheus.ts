/** Debian's Prometheus on a host of a test cluster, with the shipped alert rules. Only their durations are changed. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { until, untilSeen } from "../../scripts/fabric/poll.js";
import { PROMETHEUS_PROGRAMS, RULES } from "../daemon/metrics/shipped-files.js";
import { sourceText } from "../sources.js";

export const METRICS_PORT = 9323;
const ADDRESS = "127.0.0.1:9090";
/** A scrape must answer within this interval, also when a source is frozen. */
const INTERVAL = "2s";
/** These depend on the machine that runs the test, and keep their durations, which no test lasts. */
const OF_MACHINE = /^Tswarm(DiskLow|ConntrackTableFilling|SlowRaftDisk|ManagerOverloaded|UpdateStuck|RepeatedDrift)\n/;

interface Alert {
  readonly state: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
}

export class Prometheus {
  readonly #cluster: Cluster;
  readonly #host: string;
  readonly #startSeconds = Math.floor(Date.now() / 1000);

  private constructor(cluster: Cluster, host: string) {
    this.#cluster = cluster;
    this.#host = host;
  }

  /** Starts a server that scrapes all hosts, and ends with the cluster. */
  static async start(cluster: Cluster, host: string): Promise<Prometheus> {
    const path = (name: string) => join(cluster.directory, `prometheus-${name}`);
    const rules = sourceText(RULES).split("- alert: ").map(shortened);
    writeFileSync(path("rules.yml"), rules.join("- alert: "));
    const targets = cluster.hosts.map(({ address }) => `${address}:${METRICS_PORT}`);
    const config = {
      global: { scrape_interval: INTERVAL, scrape_timeout: INTERVAL, evaluation_interval: "1s" },
      rule_files: [path("rules.yml")],
      scrape_configs: [{ job_name: "tswarm", static_configs: [{ targets }] }],
    };
    // JSON is YAML.
    writeFileSync(path("config.yml"), JSON.stringify(config));
    cluster.spawn(host, [
      ...[join(PROMETHEUS_PROGRAMS, "prometheus"), `--config.file=${path("config.yml")}`],
      ...[`--storage.tsdb.path=${path("data")}`, `--web.listen-address=${ADDRESS}`, "--log.level=warn"],
    ]);
    const ready = ["sh", "-c", `curl --silent --fail --max-time 10 http://${ADDRESS}/-/ready || true`];
    await cluster.until("Prometheus is ready", () => cluster.run(host, ready) !== "");
    return new Prometheus(cluster, host);
  }

  /** Returns the present values of a query. */
  values(query: string): readonly number[] {
    const { result } = this.#ask<{ result: readonly { value: readonly [number, string] }[] }>("query", { query });
    return result.map(({ value }) => Number(value[1]));
  }

  /** Whether a query has had a result at any time since the start. */
  hadResult(query: string): boolean {
    const range = { start: String(this.#startSeconds), end: String(Date.now() / 1000), step: "1" };
    return this.#ask<{ result: readonly unknown[] }>("query_range", { query, ...range }).result.length > 0;
  }

  untilHolds(query: string): Promise<void> {
    return until(query, () => this.values(query).length > 0, { limitMs: 120_000, intervalMs: 500 });
  }

  /** Waits until exactly these alerts fire, each given as "NAME: COMMAND". */
  async untilFiring(...expected: readonly string[]): Promise<void> {
    const firing = () =>
      this.#ask<{ alerts: readonly Alert[] }>("alerts", {})
        .alerts.filter(({ state }) => state === "firing")
        .map(({ labels, annotations }) => `${labels.alertname}: ${annotations.command}`)
        .sort()
        .join(", ");
    const wanted = [...expected].sort().join(", ");
    await untilSeen(`[${wanted}] fire`, firing, (seen) => seen === wanted, { limitMs: 120_000, intervalMs: 500 });
  }

  #ask<Data>(route: string, parameters: Readonly<Record<string, string>>): Data {
    const url = `http://${ADDRESS}/api/v1/${route}?${new URLSearchParams(parameters)}`;
    const answer = JSON.parse(
      this.#cluster.run(this.#host, ["curl", "--silent", "--globoff", "--max-time", "60", url]),
    );
    if (answer.status !== "success") throw new Error(`${parameters.query ?? route}: ${answer.error}`);
    return answer.data as Data;
  }
}

function shortened(rule: string): string {
  return OF_MACHINE.test(rule) ? rule : rule.replace(/for: \d+m/, "for: 3s").replace(/\[\d+m\]/g, "[15s]");
}
