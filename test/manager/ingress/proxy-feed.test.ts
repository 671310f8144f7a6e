import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { type ProxyChallenge, ProxyReport, type ProxyUpdate } from "../../../src/api/generated/tswarm/v1/ingress.js";
import type { ManagerMessage } from "../../../src/api/generated/tswarm/v1/link.js";
import { CHALLENGE_TIMEOUT_MS, ProxyFeed } from "../../../src/manager/features/ingress/proxy-feed.js";
import { CONFIRM_TIMEOUT_MS } from "../../../src/manager/features/ingress/proxy-status.js";
import { PREVIOUS_RELEASE } from "../../../src/model/nodes/levels.js";
import { change } from "../history/recorded-store.js";
import { EDGE, enabled, proxyWorld, putSettings, routedService } from "./proxy-world.js";

class Stream {
  blocked = false;
  readonly updates: ProxyUpdate[] = [];

  send({ message }: ManagerMessage): void {
    this.updates.push(message?.value as ProxyUpdate);
  }

  get configs() {
    return this.updates.flatMap(({ config }) => config ?? []);
  }

  get keys(): number {
    return this.updates.flatMap(({ certificates }) => certificates).length;
  }
}

/** Links the three nodes to a feed that has not started yet. The first two are chosen. */
async function linkedFeed(t: ExecutionContext) {
  const { store, clock } = await proxyWorld();
  await store.update((tx) => {
    putSettings(tx, enabled({ constraints: [EDGE] }));
    tx.create("service", routedService("shop"));
  });
  const feed = new ProxyFeed(store);
  t.teardown(() => feed.stop());
  const streams = { n1: new Stream(), n2: new Stream(), n3: new Stream() };
  for (const [nodeId, stream] of Object.entries(streams)) feed.linked(nodeId, stream);
  const challenges: ProxyChallenge[] = [];
  const served = new Map([["shop.test", { id: "c1", pem: Buffer.from("key") }]]);
  const start = () => feed.start({ served: () => served, challenges: () => challenges, onChange: () => {} });
  const confirm = (nodeId: keyof typeof streams, problem = "") =>
    feed.reported(nodeId, ProxyReport.fromPartial({ revision: streams[nodeId].configs.at(-1)!.revision, problem }));
  return { store, clock, feed, challenges, start, confirm, ...streams };
}

test("a new leader sends nothing until it has started, and then all at once, with keys only to chosen nodes", async (t) => {
  const { start, feed, n1, n3 } = await linkedFeed(t);
  t.deepEqual([n1.updates, n3.updates], [[], []]);
  start();
  t.like(n1.configs, [{ isEnabled: true, routes: [{ host: "shop.test" }], hosts: [{ certificateId: "c1" }] }]);
  t.like(n3.configs, [{ isEnabled: false, routes: [], hosts: [] }]);
  t.deepEqual([n1.keys, n3.keys], [1, 0]);
  t.deepEqual(
    feed
      .nodes()
      .map(({ status }) => status?.addr)
      .sort(),
    ["192.0.2.1", "192.0.2.2"],
  );
});

test("a node that is too old is sent nothing, until it says that it was upgraded", async (t) => {
  const { start, store, clock, n1 } = await linkedFeed(t);
  const describe = (engineVersion: string) =>
    store.update((tx) => {
      const node = tx.get("node", "n1")!;
      const engine = { ...node.description!.engine!, engineVersion };
      tx.update("node", { ...node, description: { ...node.description!, engine } });
    });
  await describe("0.3.0");
  start();
  clock.advance(CONFIRM_TIMEOUT_MS);
  t.deepEqual(n1.updates, []);
  await describe(PREVIOUS_RELEASE);
  await until("n1 has a config", () => n1.configs.length > 0);
  t.like(n1.configs, [{ isEnabled: true, routes: [{ host: "shop.test" }] }]);
});

test("a node that reads nothing gets nothing more, and then only the newest config", async (t) => {
  const { start, store, feed, n1, n2 } = await linkedFeed(t);
  start();
  n1.blocked = true;
  for (const [at, name] of ["a", "b"].entries()) {
    await store.update((tx) => tx.create("service", routedService(name)));
    await until(`n2 has route ${name}`, () => n2.configs.length === at + 2);
  }
  t.is(n1.configs.length, 1);
  n1.blocked = false;
  feed.drained("n1");
  t.deepEqual(
    n1.configs.map(({ routes }) => routes.length),
    [1, 3],
  );
});

test("a change of a service that changes no route does not even compute the routes again", async (t) => {
  const { start, store, feed } = await linkedFeed(t);
  start();
  const table = feed.table();
  await store.update((tx) => change(tx, "service", "shop", { spec: routedService("shop", { team: "x" }).spec }));
  t.is(feed.table(), table);
  await store.update((tx) => tx.remove("service", "shop"));
  t.deepEqual(feed.table().routes, []);
});

test("a node that no longer matches is told to stop, and is listed until it has", async (t) => {
  const { start, store, feed, confirm, n2 } = await linkedFeed(t);
  start();
  await store.update((tx) => change(tx, "node", "n2", { spec: undefined }));
  t.like(feed.statuses(), { proxies: [{ hostname: "h1" }], stopping: [{ hostname: "h2" }] });
  await until("n2 is told", () => n2.configs.at(-1)?.isEnabled === false);
  t.is(feed.statuses().stopping.length, 1);
  confirm("n2");
  t.deepEqual(feed.statuses().stopping, []);
});

test("a node that is down stays among those that have to stop, until it is removed", async (t) => {
  const { start, store, feed, confirm, n1 } = await linkedFeed(t);
  start();
  feed.unlinked("n2");
  await store.update((tx) => {
    change(tx, "node", "n2", (node) => ({ ...node, status: { ...node.status!, state: NodeState.DOWN } }));
    putSettings(tx, enabled({ isEnabled: false }));
  });
  await until("n1 is told", () => n1.configs.at(-1)?.isEnabled === false);
  confirm("n1");
  t.deepEqual(
    feed.statuses().stopping.map(({ hostname, problem }) => `${hostname}: ${problem}`),
    ["h2: the node is down; if its HTTPS proxy still runs, the proxy stops when the node is back"],
  );
  await store.update((tx) => tx.remove("node", "n2"));
  t.deepEqual(feed.statuses(), { proxies: [], stopping: [] });
});

test("a challenge waits for every proxy, but not for one with a problem, and not for ever", async (t) => {
  const { start, clock, feed, challenges, confirm, n1 } = await linkedFeed(t);
  start();
  const ask = async (token: string, signal = new AbortController().signal) => {
    challenges.push({ token, answer: "yes" });
    const count = feed.untilAnswered(token, signal);
    await until("it is sent", () => n1.configs.at(-1)?.challenges.length === challenges.length);
    confirm("n1");
    t.is(await Promise.race([count, new Promise((resolve) => setImmediate(resolve, "waits"))]), "waits");
    return { count };
  };
  const all = await ask("a");
  confirm("n2");
  t.is(await all.count, 2);
  t.is(await feed.untilAnswered("a", new AbortController().signal), 2);

  const silent = await ask("b");
  clock.advance(CHALLENGE_TIMEOUT_MS);
  t.is(await silent.count, 1);

  const end = new AbortController();
  const aborted = await ask("c", end.signal);
  end.abort(new Error("over"));
  await t.throwsAsync(aborted.count, { message: "over" });

  const broken = await ask("d");
  feed.reported("n2", ProxyReport.fromPartial({ problem: "HAProxy is not installed" }));
  t.is(await broken.count, 1);
  t.is(clock.pending, 0);
});

test("each node that does not serve has a problem that says why", async (t) => {
  const { start, store, clock, feed, confirm } = await linkedFeed(t);
  await store.update((tx) => {
    putSettings(tx, enabled());
    const { description } = tx.get("node", "n1")!;
    const add = (id: string, fields: Parameters<typeof Node.fromPartial>[0]) =>
      tx.create("node", Node.fromPartial({ id, ...fields }));
    add("n4", { description: { ...description, hostname: "h4" }, status: { state: NodeState.DOWN } });
    add("n5", { description: { ...description, hostname: "h5" } });
    add("n6", { description: { hostname: "h6", engine: { engineVersion: "28.5.2" } } });
    add("never-connected", {});
  });
  start();
  confirm("n1");
  confirm("n2", "HAProxy is not installed");
  t.like(feed.statuses().proxies[2], { isCurrent: false, problem: "" });
  clock.advance(CONFIRM_TIMEOUT_MS);
  t.deepEqual(
    feed
      .statuses()
      .proxies.map(({ hostname, isCurrent, problem }) => `${hostname} ${isCurrent} ${problem.split(";")[0]}`),
    [
      "h1 true ",
      "h2 false HAProxy is not installed",
      "h3 false the node has not confirmed the latest routes and certificates for 15 s or more",
      "h4 false the node is down, and gets no changes to routes or certificates",
      "h5 false the node's tswarmd is not connected to the leading manager, and gets no changes to routes or certificates",
      "h6 false the node runs Docker",
    ],
  );
});
