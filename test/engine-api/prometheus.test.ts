/** Prometheus finds the nodes, services and tasks of a cluster as it finds those of Docker's Swarm. Needs root. */
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import test from "ava";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { withCluster } from "../cluster/with-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";

const PROMETHEUS = resolve(import.meta.dirname, "../../prometheus/usr/bin/prometheus");
const ADDRESS = "127.0.0.1:9090";
const ROLES = ["nodes", "services", "tasks"] as const;

interface Target {
  readonly discoveredLabels: Readonly<Record<string, string>>;
}

test("Prometheus discovers nodes, services and tasks", async (t) => {
  const folder = temporaryDirectory(t);
  await withCluster(t, "pr", { hosts: ["host1"], daemonArguments: ["--engine-socket", "off"] }, async (cluster) => {
    cluster.control([
      ...["service", "create", "--name", "web", "--label", "team=shop", "--publish", "8080:80", "--"],
      ...["sleep", "1000000"],
    ]);
    const host = `unix://${localSockets(cluster.socketOf("host1")).docker}`;
    const jobs = ROLES.map((role) => ({
      job_name: role,
      dockerswarm_sd_configs: [{ host, role, refresh_interval: "1s" }],
    }));
    // JSON is YAML.
    writeFileSync(join(folder, "prometheus.yml"), JSON.stringify({ scrape_configs: jobs }));
    const prometheus = cluster.spawn("host1", [
      ...[PROMETHEUS, `--config.file=${join(folder, "prometheus.yml")}`, `--storage.tsdb.path=${join(folder, "data")}`],
      ...[`--web.listen-address=${ADDRESS}`, "--log.level=warn"],
    ]);
    try {
      const labels = new Map<string, Readonly<Record<string, string>>>();
      await cluster.until("Prometheus has found all three kinds", () => {
        const asked = [
          "curl",
          "--silent",
          "--fail",
          "--max-time",
          "60",
          `http://${ADDRESS}/api/v1/targets?state=active`,
        ];
        const answer = cluster.run("host1", ["sh", "-c", '"$@" || true', "sh", ...asked]);
        if (answer === "") return false;
        const { data } = JSON.parse(answer) as { readonly data: { readonly activeTargets: readonly Target[] } };
        for (const { discoveredLabels } of data.activeTargets) labels.set(discoveredLabels.job!, discoveredLabels);
        return labels.size === ROLES.length;
      });
      const { address } = cluster.host("host1");
      t.like(labels.get("nodes"), {
        __address__: `${address}:80`,
        __meta_dockerswarm_node_hostname: "host1",
        __meta_dockerswarm_node_role: "manager",
        __meta_dockerswarm_node_status: "ready",
      });
      t.like(labels.get("services"), {
        __meta_dockerswarm_service_name: "web",
        __meta_dockerswarm_service_label_team: "shop",
        __meta_dockerswarm_service_endpoint_port_publish_mode: "ingress",
      });
      t.like(labels.get("tasks"), {
        __meta_dockerswarm_task_desired_state: "running",
        __meta_dockerswarm_node_hostname: "host1",
        __meta_dockerswarm_service_name: "web",
      });
    } finally {
      prometheus.kill();
    }
  });
});
