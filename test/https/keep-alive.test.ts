/** Counts the failures among 100,000 requests on keep-alive connections, while everything behind the proxies changes. Needs root. */
import test from "ava";
import { KeepAliveLoad } from "./keep-alive-load.js";
import { THREE_HOSTS, useHttpsBed } from "./use-bed.js";

const NAME = "shop.example.test";
const REQUESTS = 100_000;
const RENEWALS = 2;

const bed = useHttpsBed(test, "hk", { hosts: THREE_HOSTS, validitySeconds: 45 });

test.serial("no request fails through updates, scaling down, drains and renewals", async (t) => {
  t.timeout(1_200_000);
  const { cluster } = bed();
  await bed().enable();
  await bed().point(NAME);
  await bed().createService("shop", { host: NAME }, ["--replicas", "3"]);
  const serials = new Set<string>();
  const noteSerials = async () => {
    for (const { certificate } of await bed().untilServed(NAME)) serials.add(certificate.serialNumber);
  };
  await noteSerials();

  const load = new KeepAliveLoad(bed(), NAME, 2000);
  const step = async (...args: readonly string[]) => {
    await load.untilMore(500);
    await bed().tsctl(...args);
    await noteSerials();
  };
  let version = 1;
  const update = (order: string) =>
    step("service", "update", "--update-order", order, "--env-add", `VERSION=${++version}`, "shop");
  let rounds = 0;
  // The changes go on for as long as the load, so that no request is counted on a cluster at rest.
  while (load.report.requests < REQUESTS || serials.size <= RENEWALS) {
    await update("stop-first");
    await step("service", "scale", "shop=6");
    await step("service", "scale", "shop=1");
    await step("service", "scale", "shop=3");
    await update("start-first");
    const node = THREE_HOSTS[rounds++ % THREE_HOSTS.length]!;
    await step("node", "update", "--availability", "drain", node);
    await cluster.until(`no task is left on ${node}`, async () => {
      const tasks = JSON.parse(await bed().tsctl("service", "ps", "shop", "--format", "json")) as readonly {
        readonly node: string;
        readonly currentState: string;
      }[];
      const running = tasks.filter(({ currentState }) => currentState === "running");
      return running.length === 3 && running.every((task) => task.node !== node);
    });
    await step("node", "update", "--availability", "active", node);
  }

  const { requests, failed, failures, connections, versions } = await load.stop();
  t.log(`${failed} of ${requests} failed in ${rounds} rounds, with ${serials.size - 1} renewals`);
  t.deepEqual(failures, []);
  t.is(versions.length, version, "every version has answered");
  t.is(connections, load.connections, "no connection was closed");
});
