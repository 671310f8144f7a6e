/** Members change their rows and restart, on a network that delays, reorders and loses messages. Once it is quiet, all have the same rows. */
import test from "ava";
import type { TaskRow } from "../../../../src/agent/cluster-view.js";
import { believedRows } from "../../../../src/agent/gossip/networkdb/believed-rows.js";
import { decodeMessage, encodeMessage, type Message } from "../../../../src/agent/gossip/networkdb/messages.js";
import { NetworkDbMachine } from "../../../../src/agent/gossip/networkdb/networkdb-machine.js";
import { entriesOf } from "../../../../src/agent/gossip/networkdb/tables.js";
import { randomNumbers } from "../../../random-numbers.js";
import { rounds } from "../../../soak.js";
import { NETWORK, taskRow } from "./rows.js";

const NAMES = ["a", "b", "c", "d"];
const NETWORKS = ["x", "y"].map((id) => ({ ...NETWORK, id }));
const STEP_MS = 100;
const TROUBLE_MS = 10_000;
/** Longer than the longest pause between two attempts. */
const QUIET_MS = 35_000;

class Simulation {
  readonly machines = new Map<string, NetworkDbMachine>();
  /** The rows of each member, by network. */
  readonly truth = new Map(NAMES.map((name) => [name, new Map<string, TaskRow[]>()]));
  #inFlight: { readonly atMs: number; readonly arrive: () => void }[] = [];
  #nowMs = 0;

  constructor(readonly random: () => number) {
    for (const name of NAMES) this.#start(name);
  }

  run(): void {
    for (; this.#nowMs < TROUBLE_MS + QUIET_MS; this.#nowMs += STEP_MS) {
      if (this.#nowMs < TROUBLE_MS) this.#happen(this.#pick(NAMES));
      const due = this.#inFlight.filter(({ atMs }) => atMs <= this.#nowMs);
      this.#inFlight = this.#inFlight.filter(({ atMs }) => atMs > this.#nowMs);
      for (const { arrive } of due) arrive();
      for (const name of NAMES) this.#step(name);
    }
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[Math.floor(this.random() * choices.length)]!;
  }

  #happen(name: string): void {
    const { id: networkId } = this.#pick(NETWORKS);
    const rows = this.truth.get(name)!;
    const number = 10 + this.#nowMs / STEP_MS;
    const row = taskRow(name, number, { networkId, serviceId: "" });
    if (this.random() < 0.2) rows.delete(networkId);
    else rows.set(networkId, [...(rows.get(networkId) ?? []).slice(-1), row]);
    if (this.random() < 0.1) this.#start(name);
    else this.#publish(name);
  }

  /** The wall clock of a member that restarts may have gone back. */
  #start(name: string): void {
    const machine = new NetworkDbMachine({ name, random: this.random, epochMs: 1e12 * (1 + this.random()) }, 0);
    this.machines.set(name, machine);
    for (const other of NAMES.filter((one) => one !== name))
      machine.memberChanged({ name: other, address: other, state: "alive", ageMs: 0 }, this.#nowMs);
    this.#publish(name);
  }

  #publish(name: string): void {
    const entries = [...this.truth.get(name)!].map(([id, rows]) => [id, entriesOf(name, NETWORK, rows)] as const);
    this.machines.get(name)!.setOwn(new Map(entries));
  }

  #step(name: string): void {
    const machine = this.machines.get(name)!;
    machine.tick(this.#nowMs);
    for (const output of machine.drain()) {
      if (output.kind === "stream") {
        const { name: to } = output.to;
        this.#send(to, output.message, { lost: () => machine.deliveryFailed(to) });
      } else if (output.kind === "pushPull") {
        const { name: to } = output.to;
        this.#send(to, machine.state(), { arrived: () => this.#send(name, this.machines.get(to)!.state(), {}) });
      }
    }
  }

  #send(to: string, message: Message, { lost = () => {}, arrived = () => {} }): void {
    const bytes = encodeMessage(message);
    const isLost = this.#nowMs < TROUBLE_MS && this.random() < 0.2;
    const arrive = () => {
      this.machines.get(to)!.receive(decodeMessage(bytes)!, this.#nowMs);
      arrived();
    };
    this.#inFlight.push({ atMs: this.#nowMs + this.random() * 300, arrive: isLost ? lost : arrive });
  }
}

test("every member ends with the rows of all others on its networks, and knows that it has them", (t) => {
  for (let seed = 1; seed <= rounds(5, 500); seed++) {
    const simulation = new Simulation(randomNumbers(seed));
    simulation.run();
    for (const [name, { members }] of simulation.machines) {
      const networks = NETWORKS.filter(({ id }) => simulation.truth.get(name)!.has(id));
      const { rows, knownNodeIds } = believedRows({ tunnelAddress: "", members, networks, dockerNodes: undefined });
      const others = NAMES.filter((other) => other !== name);
      const expected = others.flatMap((other) =>
        networks.flatMap(({ id }) => simulation.truth.get(other)!.get(id) ?? []),
      );
      t.deepEqual(rows, expected, `seed ${seed}, member ${name}`);
      t.deepEqual([...knownNodeIds], others, `seed ${seed}, member ${name}`);
    }
  }
});
