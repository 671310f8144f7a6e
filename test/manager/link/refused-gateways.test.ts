/** Tests what tasks refuse from a node that is down, over changes of lists, routes, tasks and leaders. */
import test from "ava";
import { Node, Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import type { RefusedGateway, ServiceRow } from "../../../src/api/generated/tswarm/v1/link.js";
import { RefusedGateways } from "../../../src/manager/link/refused-gateways.js";
import { MemoryProposer } from "../../../src/store/proposer.js";
import { Store } from "../../../src/store/store.js";
import { serviceRow } from "../../agent/network/rows.js";
import { ManualClock } from "../manual-clock.js";

const port = (publishedPort: number) => ({ protocol: "tcp", publishedPort, targetPort: 80, name: "", addresses: [] });
const listed = (first: string, second: string): ServiceRow =>
  serviceRow({ guarded: { allowFrom: `${first}:81,${second}:82`, ports: [port(81), port(82)] } });
const [WIDE, NARROW] = ["192.0.2.0/24", "192.0.2.7"];
const NOTHING = { nodeId: "away", ports: [], isProxyRefused: false, taskIds: [] };

/** The node "away" has confirmed a service's two wide lists and its routes. */
class World {
  readonly clock = new ManualClock();
  readonly store = new Store(new MemoryProposer(), this.clock);
  row = listed(WIDE, WIDE);
  digests: ReadonlyMap<string, string> = new Map([["s1", "first"]]);
  readonly changed: string[] = [];
  leader!: RefusedGateways;
  #revision = 0;
  #isDown = false;

  static async start(): Promise<World> {
    const world = new World();
    await world.store.update((tx) => {
      tx.create("node", Node.fromPartial({ id: "away", status: { state: NodeState.READY } }));
      tx.create("service", Service.fromPartial({ id: "s1", spec: { annotations: { name: "web" } } }));
      tx.create("task", Task.fromPartial({ id: "old", serviceId: "s1" }));
    });
    world.elect();
    world.confirm();
    await world.passSecond();
    return world;
  }

  elect(): void {
    this.leader?.stop();
    const routes = {
      accessDigests: () => this.digests,
      mayServe: () => true,
      followAccess: () => {},
      isCurrent: () => true,
    };
    const onChange = (id: string) => void this.changed.push(id);
    const options = { store: this.store, log: () => {}, routes, onChange };
    this.leader = this.store.view((read) => new RefusedGateways(read, options));
    this.#revision = 0;
    this.setRow(this.row);
  }

  setRow(row: ServiceRow): void {
    this.row = row;
    this.leader.serviceChanged("s1", row, ++this.#revision);
  }

  confirm(behind = 0): void {
    this.leader.applied("away", this.#revision - behind);
    this.leader.resync(["away"], []);
  }

  async markDown(): Promise<void> {
    const status = { state: NodeState.DOWN, message: "", addr: "" };
    await this.store.update((tx) => tx.update("node", { ...tx.get("node", "away")!, status }));
    this.#isDown = true;
  }

  async passSecond(): Promise<void> {
    this.refused();
    this.clock.advance(1000);
    await new Promise(setImmediate);
  }

  refused(): RefusedGateway | undefined {
    this.leader.resync([], this.#isDown ? ["away"] : []);
    return this.leader.amend(this.row).refused?.gateways[0];
  }
}

test("only the narrowed port is refused, from the time that the node is down until the port is open", async (t) => {
  const world = await World.start();
  world.setRow(listed(WIDE, NARROW));
  world.confirm(1);
  t.is(world.refused(), undefined);
  await world.markDown();
  t.deepEqual(world.refused(), { ...NOTHING, ports: ["82/tcp"] });
  world.setRow(serviceRow({ ports: [port(81), port(82)] }));
  t.is(world.refused(), undefined);
});

test("a node that has confirmed a narrower list is not refused", async (t) => {
  const world = await World.start();
  world.setRow(listed(NARROW, NARROW));
  world.confirm();
  await world.markDown();
  t.is(world.refused(), undefined);
});

test("the next leader refuses the same", async (t) => {
  const world = await World.start();
  await world.markDown();
  world.elect();
  t.is(world.refused(), undefined);
  world.setRow(listed(WIDE, NARROW));
  world.digests = new Map([["s1", "second"]]);
  await world.passSecond();
  world.elect();
  t.true(world.leader.wasKept("away"));
  t.deepEqual(world.refused(), { ...NOTHING, ports: ["82/tcp"], isProxyRefused: true });
});

test("a change that the last leader has not recorded counts as missed", async (t) => {
  const world = await World.start();
  await world.markDown();
  world.row = listed(WIDE, NARROW);
  world.digests = new Map([["s1", "second"]]);
  world.elect();
  t.deepEqual(world.refused(), { ...NOTHING, ports: ["81/tcp", "82/tcp"], isProxyRefused: true });
});

test("a task that is newer than the node's rows refuses it, also after a later change of the node", async (t) => {
  const world = await World.start();
  await world.markDown();
  await world.passSecond();
  world.changed.length = 0;
  await world.store.update((tx) => tx.create("task", Task.fromPartial({ id: "new", serviceId: "s1" })));
  await world.passSecond();
  t.deepEqual(world.changed, ["s1"]);
  await world.markDown();
  world.elect();
  t.deepEqual(world.refused(), { ...NOTHING, taskIds: ["new"] });
});
