/** Tests roles that change all the time, while gossip loses, repeats and reorders its messages, the relay lags, and the receiver restarts. */
import { deepStrictEqual } from "node:assert";
import test from "ava";
import * as fc from "fast-check";
import type { Endpoint } from "../../../../src/agent/cluster-view.js";
import { stateLists } from "../../../../src/agent/gossip/states/endpoint-states.js";
import { StateAmendments } from "../../../../src/agent/gossip/states/state-amendments.js";
import { AmendedDirectory } from "../../../../src/agent/link/amended-directory.js";
import { PrimaryDirectory } from "../../../../src/agent/link/primary-directory.js";
import { RelayDirectory } from "../../../../src/agent/link/relay-directory.js";
import { OwnRotation } from "../../../../src/agent/network/rows/own-rotation.js";
import { RowTable } from "../../../../src/agent/network/rows/row-table.js";
import { EndpointStates } from "../../../../src/api/generated/tswarm/v1/gossip.js";
import { EndpointState, RotationRole, RowUpdate } from "../../../../src/api/generated/tswarm/v1/link.js";
import type { Readiness } from "../../../../src/model/readiness/readiness.js";
import { rotatedRow } from "../../../../src/model/readiness/rotation.js";
import { forAll } from "../../../for-all.js";
import { endpoint, update } from "../../network/rows.js";

/** Two of the tasks share a node, and so a list. */
const NODE_OF = { a: "one", b: "one", c: "two" } as const;
type TaskId = keyof typeof NODE_OF;
const TASK_IDS = Object.keys(NODE_OF) as TaskId[];

/** A row and the list that was sent with it. */
interface Publication {
  readonly row: Endpoint;
  readonly states: EndpointStates;
}

class Owners {
  readonly published: Publication[] = [];
  readonly rows = new Map<string, Endpoint>();
  #clock = 0;
  readonly #own = new OwnRotation(
    () => this.rows.values(),
    () => this.#clock,
  );

  set(id: TaskId, readiness: Readiness): void {
    if (!this.#own.set({ id, serviceId: "s1" }, readiness)) return;
    this.#clock += 3;
    const row = rotatedRow(endpoint({ id, nodeId: NODE_OF[id], revision: this.#clock }), this.#own.of(id));
    this.rows.set(id, row);
    const { nodeId, networkId, tunnelAddress, revision } = row;
    const lists = stateLists([...this.rows.values()].filter((one) => one.nodeId === nodeId));
    const sent = EndpointStates.encode({ nodeId, networkId, tunnelAddress, revision, sequence: 1, ...lists }).finish();
    this.published.push({ row, states: EndpointStates.decode(sent) });
  }
}

class Receiver {
  readonly dataPlane = new RowTable();
  readonly #amendments = new StateAmendments();
  readonly #relay = new RelayDirectory({ nodeId: "me", hostname: "me", tunnelAddress: "192.0.2.1" }, Promise.reject);
  readonly #amended = new AmendedDirectory(
    this.#relay,
    (row) => this.#amendments.amend(row),
    () => this.#amendments.saved(this.#relay.snapshot()),
  );
  readonly #primaries = new PrimaryDirectory(this.#amended);

  constructor(saved: RowUpdate) {
    this.#primaries.rows.onChange((change) => this.dataPlane.apply(change));
    this.#primaries.rows.restore(saved);
  }

  relayed(change: Partial<RowUpdate>): void {
    this.#relay.received({ message: { $case: "rows", value: update(change) } });
    this.#amendments.prune(this.#relay.view().endpoints);
  }

  hears(states: EndpointStates): void {
    this.#amendments.add(this.#amendments.changesBy(states, this.#relay.view().endpoints.values()));
    this.#amended.reconsider(new Set([states.nodeId]));
  }

  /** @returns what the next run finds */
  stop(): RowUpdate {
    this.#primaries.stop();
    return RowUpdate.decode(RowUpdate.encode(this.#primaries.rows.snapshot()).finish());
  }
}

const STEP = fc.oneof(
  fc.record({
    kind: fc.constant("set"),
    id: fc.constantFrom(...TASK_IDS),
    readiness: fc.constantFrom<Readiness>("primary", "standby", "unhealthy"),
  }),
  fc.record({ kind: fc.constantFrom("gossip", "relay"), pick: fc.nat() }),
  fc.record({ kind: fc.constant("restart") }),
);

test("a node always has the newest role that it has heard of, and uses only the newest primary", async (t) => {
  await forAll(t, [fc.array(STEP, { minLength: 30, maxLength: 100 })], { numRuns: 200 }, (steps) => {
    const owners = new Owners();
    for (const id of TASK_IDS) owners.set(id, "standby");
    const heard = new Map(owners.rows);
    const learn = (row: Endpoint) => row.revision > heard.get(row.id)!.revision && heard.set(row.id, row);
    let node = new Receiver(update({ complete: true, endpoints: [...owners.rows.values()] }));
    const firstAfterStart = TASK_IDS.length;
    for (const step of steps) {
      if (step.kind === "set") owners.set(step.id, step.readiness);
      else if (step.kind === "restart") node = new Receiver(node.stop());
      else if (owners.published.length > firstAfterStart) {
        const at = firstAfterStart + (step.pick % (owners.published.length - firstAfterStart));
        const { row, states } = owners.published[at]!;
        if (step.kind === "relay") node.relayed({ endpoints: [row] });
        else node.hears(states);
        const ofNode = owners.published.slice(0, at + 1).filter((one) => one.row.nodeId === row.nodeId);
        for (const one of step.kind === "relay" ? [row] : ofNode.map((earlier) => earlier.row)) learn(one);
      }
      const term = Math.max(...[...heard.values()].map(({ rotation }) => rotation!.term));
      for (const { id, rotation } of heard.values()) {
        const found = node.dataPlane.endpoints.get(id)!;
        const isUsed = rotation!.role === RotationRole.ROLE_PRIMARY && rotation!.term === term;
        deepStrictEqual([found.rotation, found.state === EndpointState.ENDPOINT_ACTIVE], [rotation, isUsed]);
      }
    }
    node.stop();
  });
});

test("a row that a leader removes and puts back does not bring back its role", (t) => {
  const owners = new Owners();
  owners.set("a", "primary");
  owners.set("a", "standby");
  const [{ row: stale }, { states }] = owners.published as [Publication, Publication];
  const node = new Receiver(update({ endpoints: [stale] }));
  node.hears(states);
  node.relayed({ removedEndpointIds: ["a"] });
  node.relayed({ endpoints: [stale] });
  t.is(node.dataPlane.endpoints.get("a")?.state, EndpointState.ENDPOINT_CONNECTED);
});
