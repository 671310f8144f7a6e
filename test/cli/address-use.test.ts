/** Tests what tsctl says about the addresses of a network, against a real manager. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { networkRows } from "../../src/dashboard/views/networks.js";
import { assessmentOf } from "../../src/dashboard/views/problems.js";
import { findProblems } from "../../src/diagnosis/find-problems.js";
import type { Problem } from "../../src/diagnosis/problem.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";
import { processService, TestCluster } from "../manager/test-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { execute } from "./run.js";

/** A subnet that gives out 13 addresses. */
const SUBNET = "10.9.0.0/28";

test("inspections count the addresses, and why warns before a task has to wait", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const tsctl = async (line: string): Promise<string> =>
    (await execute(["-s", cluster.socket, ...line.split(" ")])).stdout;
  const problems = async (name = ""): Promise<readonly Problem[]> => {
    const json = JSON.parse(await tsctl(`why --format json ${name}`.trim()));
    const found: readonly Problem[] = name === "" ? json : json.problems;
    return found.filter(({ kind }) => /^network-|^tasks-unallocated/.test(kind));
  };
  const small = await cluster.createNetwork("small", { ipam: { configs: [{ subnet: SUBNET }] } });
  const web = await cluster.createService(processService("web", 10, { task: { networks: [{ target: small.id }] } }));
  await cluster.untilRunning(web.id, 10);
  t.regex(await tsctl("network inspect small"), /^In use: +11 of 13 addresses \(84%\)$/m);
  const [{ addresses }] = JSON.parse(await tsctl("network inspect --format json small"));
  t.deepEqual(addresses, [{ family: "ipv4", used: 11, limit: 13 }]);
  const template = "{{range(.Status.IPAM.Subnets)}}{{.IPsInUse}},{{.DynamicIPsAvailable}}{{end}}";
  t.is(await tsctl(`network inspect --format ${template} small`), "14,2\n");
  t.deepEqual(await problems(), []);

  await tsctl("service scale --detach web=11");
  await cluster.untilRunning(web.id, 11);
  const filling = { kind: "network-filling", severity: "warning" };
  for (const name of ["", "web"]) {
    t.like(await problems(name), [{ ...filling, summary: "the network small uses 12 of 13 addresses (92%)" }]);
  }
  const snapshot = cluster.manager.store.view((read) =>
    snapshotOf({
      nodes: read.all("node"),
      services: read.all("service"),
      tasks: read.all("task"),
      networks: read.all("network"),
    }),
  );
  const { rows } = networkRows(assessmentOf(snapshot, findProblems(snapshot, Date.now())), { view: "networks" });
  t.like(rows[0], { name: "small", status: { tone: "warning" }, addresses: { used: 12, limit: 13 } });

  await tsctl("service update --detach --replicas 7 --update-order start-first web");
  await until("four tasks have stopped", async () => (await tsctl("network inspect small")).includes("8 of 13"));
  const [lacking] = await problems();
  t.like(lacking, filling);
  t.regex(lacking!.cause, /^a start-first update of web needs 7 free addresses, and only 5 are left.*Larger networks/);

  await tsctl("service scale --detach web=14");
  await until("the network is full", async () => (await problems()).some(({ kind }) => kind === "network-full"));
  for (const name of ["", "web"]) {
    const found = await problems(name);
    t.is(found.length, 1, "the warning is not shown beside the fault");
    t.regex(found[0]!.cause, /no available IP.*docs\/networking\.md/);
  }
});

async function deployer(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 0);
  const file = join(temporaryDirectory(t), "compose.yaml");
  /** @returns the warnings of a deployment that has to succeed with --strict */
  return async (replicas: number, order: string, image = "a"): Promise<string> => {
    const service = { image, deploy: { replicas, update_config: { order } } };
    const networks = { default: { ipam: { config: [{ subnet: SUBNET }] } } };
    writeFileSync(file, JSON.stringify({ services: { api: service, web: service }, networks }));
    const flags = ["--strict", "--detach", "--resolve-image", "never", "-c", file];
    const { status, stderr } = await execute(["-s", cluster.socket, "stack", "deploy", ...flags, "shop"]);
    t.is(status, 0, stderr);
    return oneLine(stderr).replaceAll(/\s+/g, " ");
  };
}

test("a deployment warns of a network that gets nearly full, and --strict does not count that", async (t) => {
  const deploy = await deployer(t);
  const warning = /warning: network shop_default will use 12 of 13 addresses \(92%\); .*docs\/networking\.md/;
  t.regex(await deploy(5, "stop-first"), warning, "before the network exists");
  t.regex(await deploy(5, "stop-first"), warning, "when nothing changes");
});

test("the services that a deployment updates need their free addresses together", async (t) => {
  const deploy = await deployer(t);
  t.notRegex(await deploy(3, "start-first"), /addresses/);
  t.regex(
    await deploy(3, "start-first", "b"),
    /too few free addresses for an update.*start-first update of shop_api, shop_web needs 6 free addresses, and only 5 are left.*8 of 13 addresses \(61%\)/s,
  );
});
