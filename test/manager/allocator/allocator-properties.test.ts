/** Checks what the allocator has assigned after every commit, with random changes of objects and of the leader. */
import test from "ava";
import * as fc from "fast-check";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { EndpointSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  PortConfig_PublishMode as PublishMode,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { isOver } from "../../../src/manager/task-rules/task-life.js";
import type { StoreReader } from "../../../src/store/tables.js";
import type { Transaction } from "../../../src/store/transaction.js";
import { Ledger } from "./ledger.js";
import { AllocatorWorld, attachmentTask, DOCKER, end, network, ports, service, TSWARM, task } from "./world.js";
import "../../seed.js";

const KINDS = [
  ...([
    "task",
    "task",
    "task",
    "assign",
    "assign",
    "attach",
    "end",
    "end",
    "remove",
    "service",
    "update-service",
    "remove-service",
  ] as const),
  ...(["network", "remove-network", "node", "remove-node", "restart", "restart", "time"] as const),
];

const ENDPOINTS = [
  undefined,
  EndpointSpec.fromPartial({}),
  EndpointSpec.fromPartial(ports(0)),
  EndpointSpec.fromPartial({ ports: [{ targetPort: 80, publishedPort: 8080, publishMode: PublishMode.HOST }] }),
];

const step = fc.record({
  kind: fc.constantFrom(...KINDS),
  pick: fc.nat({ max: 8 }),
  count: fc.integer({ min: 1, max: 4 }),
  /** How many of the allocator's writes after this step the log refuses as busy. */
  refusals: fc.constantFrom(0, 0, 0, 1, 2),
});

type Step = typeof step extends fc.Arbitrary<infer S> ? S : never;

test("nothing is allocated twice, released addresses are quarantined, nodes get their attachments, and nothing leaks", async (t) => {
  const run = fc.assert(
    fc.property(fc.array(step, { minLength: 5, maxLength: 50 }), async (steps) => {
      const world = new AllocatorWorld(t);
      const ledger = new Ledger(world.store, world.clock);
      await world.change((tx) => {
        tx.create("network", network("ingress", { ingress: true, ipam: { configs: [{ subnet: "10.0.0.0/27" }] } }));
        tx.create("network", network("small", { ipam: { configs: [{ subnet: "10.0.1.0/28" }] } }));
        tx.create("network", network("both", { ipv6Enabled: true }));
      });
      world.start();
      let serial = 0;
      for (const one of steps) {
        if (one.kind === "restart") await world.restart();
        else if (one.kind === "time") world.clock.advance(one.count * 20_000);
        else if (one.refusals > 0) await world.changeBusily((tx) => act(tx, one, () => ++serial), one.refusals);
        else await world.change((tx) => act(tx, one, () => ++serial));
        await world.idle();
        if (ledger.wrong.length > 0) throw new Error(ledger.wrong.join("; "));
        world.store.view(checkNodes);
        world.store.view(checkPorts);
        world.store.view(checkReasons);
      }
      await world.change((tx) => {
        for (const { id } of tx.all("task")) tx.remove("task", id);
        for (const { id } of tx.all("service")) tx.remove("service", id);
        for (const { id } of tx.all("node")) tx.remove("node", id);
      });
      if (ledger.heldCount > 0) throw new Error(`${ledger.heldCount} are still held`);
      world.clock.advance(60_000);
      // No address of the small network has leaked: all can still be allocated.
      await world.change((tx) => {
        for (let i = 0; i < 13; i++) tx.create("task", attachmentTask(`last${i}`, "", "small"));
      });
      const last = world.store.view((read) => read.all("task").filter(({ networks }) => networks.length > 0));
      if (last.length !== 13) throw new Error(`${13 - last.length} addresses are lost`);
      await world.stop();
    }),
    { numRuns: 150 },
  );
  await t.notThrowsAsync(run);
});

function act(tx: Transaction, { kind, pick, count }: Step, serial: () => number): void {
  const some = <T>(all: readonly T[]) =>
    all.slice(pick % Math.max(1, all.length), (pick % Math.max(1, all.length)) + count);
  const networks = tx.all("network").filter(({ spec }) => !spec?.ingress);
  const services = tx.all("service");
  const [node] = some(tx.all("node"));
  switch (kind) {
    case "network":
      if (networks.length < 6) tx.create("network", network(`net${serial()}`, { ipv6Enabled: pick % 3 === 0 }));
      break;
    case "remove-network":
      for (const { id } of some(networks).slice(0, 1)) {
        const isUsed = tx.find("service", "network", id).length + tx.find("task", "network", id).length > 0;
        if (id.startsWith("net") && !isUsed) tx.remove("network", id);
      }
      break;
    case "node":
      tx.create("node", Node.fromPartial({ id: `node${serial()}`, description: pick % 2 ? DOCKER : TSWARM }));
      break;
    case "remove-node":
      if (!node) break;
      for (const { id } of tx.find("task", "node", node.id)) end(tx, id, TaskState.ORPHANED);
      tx.remove("node", node.id);
      break;
    case "service": {
      const ids = some(networks).map(({ id }) => id);
      tx.create("service", service(`s${serial()}`, ids, { endpoint: ports(...(pick % 2 ? [0] : [])) }));
      break;
    }
    case "update-service":
      for (const one of some(services)) {
        const endpoint = ENDPOINTS[(pick + count) % ENDPOINTS.length];
        tx.update("service", { ...one, spec: { ...one.spec!, endpoint } });
      }
      break;
    case "remove-service":
      for (const { id } of some(services).slice(0, 1)) tx.remove("service", id);
      break;
    case "task":
      for (const one of some(services)) {
        tx.create(
          "task",
          task(
            `t${serial()}`,
            one.id,
            one.spec!.task!.networks.map(({ target }) => target),
          ),
        );
      }
      break;
    case "assign": {
      const pending = tx.all("task").filter(({ status }) => status?.state === TaskState.PENDING);
      for (const one of node ? some(pending) : []) {
        tx.update("task", { ...one, nodeId: node!.id, status: { ...one.status!, state: TaskState.RUNNING } });
      }
      break;
    }
    case "attach":
      if (node) tx.create("task", attachmentTask(`a${serial()}`, node.id, "small", `10.0.1.${pick}`));
      break;
    case "end":
      for (const { id } of some(tx.all("task"))) end(tx, id);
      break;
    case "remove":
      for (const { id } of some(tx.all("task"))) tx.remove("task", id);
      break;
    default:
  }
}

/** Checks that each node has an address on exactly the networks that it needs. Only the small networks may be exhausted. */
function checkNodes(read: StoreReader): void {
  for (const node of read.all("node")) {
    const wanted = new Set(["ingress"]);
    if (node.description?.engine?.engineVersion === "28.5.2") {
      const tasks = read.find("task", "node", node.id).filter((one) => !isOver(one));
      for (const { networks } of tasks) for (const { network: one } of networks) wanted.add(one!.id);
    }
    const present = node.attachments.map(({ network: one }) => one!.id);
    const surplus = present.filter((id) => !wanted.has(id));
    const missing = [...wanted].filter((id) => !present.includes(id) && id !== "small" && id !== "ingress");
    if (surplus.length + missing.length > 0 || new Set(present).size < present.length) {
      throw new Error(`${node.id} has ${present}, and wants ${[...wanted]}`);
    }
  }
}

/** Checks that a service has the ports of the specification for which its endpoint was allocated, and no others. */
function checkPorts(read: StoreReader): void {
  for (const { id, endpoint } of read.all("service")) {
    const present = (endpoint?.ports ?? []).map(({ publishMode }) => PublishMode[publishMode]);
    const wanted = (endpoint?.spec?.ports ?? []).map(({ publishMode }) => PublishMode[publishMode]);
    if (present.join() !== wanted.join()) throw new Error(`${id} has the ports [${present}], and wants [${wanted}]`);
  }
}

/** Checks that every network has a subnet and that every waiting task reports a reason. */
function checkReasons(read: StoreReader): void {
  const network = read.all("network").find(({ ipam }) => !ipam);
  if (network) throw new Error(`${network.id} has no subnet`);
  const silent = read.all("task").find((one) => one.status?.state === TaskState.NEW && one.status.err === "");
  // A task of a service that is gone has nothing to wait for.
  const isOrphan = silent && silent.serviceId !== "" && !read.get("service", silent.serviceId);
  if (silent && !isOrphan) throw new Error(`${silent.id} does not say why it waits`);
}
