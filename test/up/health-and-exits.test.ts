/** Health checks and exits of real containers, with both meanings. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { execute } from "../cli/run.js";
import { sharedCluster } from "../cluster/shared-cluster.js";

const withCluster = sharedCluster("he", { hosts: ["host1"], engines: {}, timeoutMs: 180_000 });

/** A server that exits with 0 when it is told to stop, and whose check calls a name. */
const server = (name: string, more: object = {}, address = "80") => ({
  image: "health:1",
  command: ["sh", "-c", `trap 'exit 0' TERM; httpd -f -p ${address} -h /etc & wait`],
  healthcheck: { test: `wget -qO- http://${name}/hosts`, interval: "2s", retries: 1 },
  ...more,
});

const tsctl = (cluster: Cluster, line: string) => execute(["-s", cluster.socket, ...line.split(" ")]);

async function deploy(cluster: Cluster, command: string, services: object) {
  await cluster.engines.load(makeImage({ tags: ["health:1"] }));
  const file = join(cluster.directory, "compose.yaml");
  writeFileSync(file, JSON.stringify({ services }));
  return tsctl(cluster, `${command} ${file} --resolve-image never --verify 0s`);
}

test.serial("with Swarm's meaning, a check reaches its own task by the service's name", async (t) => {
  await withCluster(t, async (cluster) => {
    const services = { vip: server("vip"), rr: server("rr", { deploy: { endpoint_mode: "dnsrr" } }) };
    const { status, stderr } = await deploy(cluster, "stack deploy old -c", services);
    t.is(status, 0, stderr);
    await tsctl(cluster, "stack rm old");
  });
});

test.serial("checks may need each other, and only servers return after a restart of the engine", async (t) => {
  await withCluster(t, async (cluster) => {
    const seed = { image: "health:1", command: "true" };
    // httpd listens only on numbers.
    const ownAddress = "$$(nslookup -type=a a. | grep -o '10[.].*'):80";
    const services = { seed, a: server("b", {}, ownAddress), b: server("a", { depends_on: ["a"] }) };
    const { status, stderr } = await deploy(cluster, "up -p app -f", services);
    t.is(status, 0, stderr);
    const shows = (line: string, text: RegExp) =>
      cluster.until(`${line} shows ${text}`, async () => text.test((await tsctl(cluster, line)).stdout));
    const states = "stack ps app --format {{.Name}}:{{.CurrentState}}";
    t.notRegex((await tsctl(cluster, states)).stdout, /Failed/);
    await shows(states, /seed.1:Complete/);
    await tsctl(cluster, "service scale --detach app_b=0");
    await shows("why app_a", /keeps\s+running\s+and\s+gets\s+traffic.*wget/s);
    await cluster.engines.of("host1").restart();
    await shows(states, /a.1:Running.*a.1:Failed/s);
    t.is((await tsctl(cluster, states)).stdout.match(/seed/g)?.length, 1);
  });
});
