/** Tests the path watch together with the registrar and the store, on a manual clock. */

import test, { type ExecutionContext } from "ava";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole, NodeStatus_State as NodeState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { BrokenPath } from "../../../src/api/generated/tswarm/v1/link.js";
import { OverdueHeartbeats } from "../../../src/manager/dispatcher/overdue-heartbeats.js";
import { Registrar } from "../../../src/manager/dispatcher/registrar.js";
import { FEATURES } from "../../../src/manager/features.js";
import { PathWatch } from "../../../src/manager/link/path-watch.js";
import { MemoryProposer } from "../../../src/store/proposer.js";
import { Store } from "../../../src/store/store.js";
import { ManualClock } from "../manual-clock.js";

const IDS = ["h1", "h2", "h3"];
const NOTE = "h3 cannot be reached from h1, h2 by UDP 4789";
const H3_CUT_OFF = { h1: ["h3"], h2: ["h3"], h3: ["h1", "h2"] };
const H3_DEAD = { h1: ["h3"], h2: ["h3"] };

/** Starts a term with three ready nodes, of which h1 is the manager. @param message what the last leader wrote of h3 */
async function term(t: ExecutionContext, message = "") {
  const clock = new ManualClock();
  const store = new Store(new MemoryProposer(), clock);
  await store.update((tx) => {
    for (const id of IDS) {
      const status = { state: NodeState.READY, message: id === "h3" ? message : "" };
      const role = id === "h1" ? NodeRole.MANAGER : NodeRole.WORKER;
      tx.create("node", Node.fromPartial({ id, role, status, description: { hostname: id } }));
    }
  });
  const registrar = new Registrar({ features: FEATURES, store, clock, managerNodeId: "h1", log: () => {} });
  const answering = new Set(IDS);
  const ping = (nodeId: string) => answering.has(nodeId) && watch.heard(nodeId);
  const watch: PathWatch = new PathWatch({ store, clock, registrar, ping, log: () => {} });
  registrar.start();
  watch.start();
  t.teardown(() => watch.stop());
  t.teardown(() => registrar.stop());
  const ended: string[] = [];
  const holder = registrar.open("h1", (nodeIds) => ended.push(...nodeIds));
  holder.claim(IDS.map((nodeId) => ({ nodeId, origin: { instance: "a", address: "10.0.0.1" } })));
  const heartbeats = new OverdueHeartbeats(clock, holder.overdue);
  /** Lets some seconds pass, in each of which the nodes report the paths that broke at their beginning. */
  const pass = async (seconds: number, reports: Readonly<Record<string, readonly string[]>>) => {
    for (let second = 0; second < seconds; second++) {
      for (const [from, peers] of Object.entries(reports)) {
        const path = { hasAnswered: true, silentMs: 800 + 1000 * second };
        watch.reported(from, { broken: peers.map((nodeId) => BrokenPath.fromPartial({ nodeId, ...path })), peers: 2 });
      }
      for (let step = 0; step < 5; step++) {
        clock.advance(200);
        await new Promise(setImmediate);
      }
    }
  };
  const statusOf = (id: string) => {
    const { state, message } = store.view((read) => read.get("node", id))!.status!;
    return `${NodeState[state]} ${message}`.trim();
  };
  const arrive = (address: string) =>
    holder.arrive({ nodeId: "h3", description: undefined, address, instance: address });
  return { clock, store, holder, heartbeats, answering, ended, pass, statusOf, arrive };
}

test("a dead host is down after five seconds, once its heartbeat is overdue, and its session is ended", async (t) => {
  const { clock, heartbeats, answering, ended, pass, statusOf, arrive } = await term(t);
  answering.delete("h3");
  heartbeats.expect("h3", 3000);
  clock.after(4000, () => t.is(statusOf("h3"), "READY"));
  await pass(5, H3_DEAD);
  t.is(statusOf("h3"), "DOWN heartbeat failure");
  t.deepEqual(ended, ["h3"]);
  await arrive("10.0.0.1");
  t.is(statusOf("h3"), "READY");
});

test("a node whose heartbeats come is not down, although it answers neither probes nor on its link", async (t) => {
  const { clock, heartbeats, answering, pass, statusOf } = await term(t);
  answering.delete("h3");
  heartbeats.expect("h3", 1000);
  clock.after(3000, () => heartbeats.expect("h3", 60_000));
  await pass(20, H3_DEAD);
  t.is(statusOf("h3"), `READY ${NOTE}`);
});

test("a node that has outlived its tunnels gets the usual time when its agent restarts", async (t) => {
  const { clock, holder, answering, pass, statusOf } = await term(t);
  clock.after(3000, () => {
    answering.delete("h3");
    holder.left("h3", 15_000);
  });
  await pass(17, H3_DEAD);
  t.regex(statusOf("h3"), /^DISCONNECTED/);
});

test("one worker's reports evict nobody, and cause few writes", async (t) => {
  const { store, holder, answering, pass, statusOf } = await term(t);
  await pass(1, { h1: [] });
  answering.delete("h3");
  holder.left("h3", 15_000);
  await pass(14, { h2: ["h3", "h3", "h2", "nobody"] });
  t.regex(statusOf("h3"), /^DISCONNECTED/);
  const before = store.version;
  for (let second = 0; second < 60; second++) await pass(1, { h2: second % 7 < 4 ? ["h1"] : [] });
  t.true(store.version - before <= 16, `${store.version - before} writes`);
  await pass(20, {});
  t.deepEqual([statusOf("h1"), statusOf("h2")], ["READY", "READY"], "its last report has expired");
});

test("a broken path is written once, outlasts a new session and a clone, and is removed when it is back", async (t) => {
  const { clock, store, pass, statusOf, arrive } = await term(t);
  await pass(10, {});
  const before = store.version;
  await pass(1, H3_CUT_OFF);
  await pass(5, { h1: [], h2: [], h3: [] });
  t.is(store.version, before, "a short break is not written");
  await pass(30, H3_CUT_OFF);
  t.deepEqual(IDS.map(statusOf), ["READY", "READY", `READY ${NOTE}`]);
  t.is(store.version, before + 1);
  await t.throwsAsync(arrive("10.0.0.9"), { message: /clone/ });
  await pass(1, H3_CUT_OFF);
  t.regex(statusOf("h3"), new RegExp(`^READY a machine at 10.0.0.9 .*; ${NOTE}$`));
  await arrive("10.0.0.1");
  t.is(statusOf("h3"), `READY ${NOTE}`);
  await pass(60, { h1: [], h2: [], h3: [] });
  t.is(statusOf("h3"), "READY");
  t.is(clock.pending, 0, "nothing runs while all paths work");
});

test("a new leader keeps a note that is still true, and removes a stale one", async (t) => {
  const still = await term(t, NOTE);
  const stale = await term(t, NOTE);
  const before = still.store.version;
  await still.pass(4, {});
  await still.pass(10, H3_CUT_OFF);
  t.deepEqual([still.statusOf("h3"), still.store.version], [`READY ${NOTE}`, before]);
  await stale.pass(10, {});
  t.is(stale.statusOf("h3"), "READY");
});
