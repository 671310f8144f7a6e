/** A cluster of one manager and three workers in virtual time, whose manager can be lost and recovered. */
import { join } from "node:path";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { SecretSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { systemClock as clock } from "../../../src/async/clock.js";
import { openConnection } from "../../../src/client/open-connection.js";
import type { Log } from "../../../src/log/log.js";
import type { PendingRestore } from "../../../src/manager/state-restore.js";
import type { Change } from "../../../src/store/change.js";
import { CommittedState } from "../../../src/store/committed-state.js";
import { KINDS } from "../../../src/store/tables.js";
import { SeededRandom } from "../../simulation/random.js";
import { loadTsctl, WIRES } from "../tsctl-client.js";
import { SimulatedManager } from "./manager.js";
import { SimulatedNode, type Witness } from "./node.js";
import { MANAGER, WORKERS } from "./story.js";

export interface Outcome {
  readonly status: number;
  readonly output: string;
}

const tsctl = await loadTsctl();

export class SimulatedCluster {
  /** The first one is the manager's. */
  readonly nodes: SimulatedNode[];
  state: CommittedState;
  readonly #random: SeededRandom;
  readonly #socket: string;
  #manager: SimulatedManager | undefined;
  #terms = 0;

  constructor(
    seed: number,
    readonly directory: string,
    private readonly log: Log,
    private readonly witness: Witness,
  ) {
    this.#random = new SeededRandom(seed, "cluster");
    this.state = new CommittedState(log);
    this.nodes = [MANAGER, ...WORKERS].map((name) => this.#node(name, directory));
    this.#socket = join(directory, "manager.sock");
    WIRES.clear();
    WIRES.set(this.#socket, (path, request) => this.#manager!.answer(path, request!));
  }

  node(name: string): SimulatedNode {
    return this.nodes.find((one) => one.name === name)!;
  }

  async startManager(pendingRestore?: PendingRestore): Promise<void> {
    const { state, log } = this;
    const own = { term: ++this.#terms, nodeId: this.nodes[0]!.id, random: this.#random };
    this.#manager = new SimulatedManager({ ...own, state, log, pendingRestore });
    await this.#manager.start();
  }

  stopManager(): void {
    this.#manager!.stop();
  }

  /** Replaces the manager's host by one without tasks and volumes. */
  async replaceManagerHost(): Promise<void> {
    await this.nodes[0]!.destroy();
    this.nodes[0] = this.#node(MANAGER, join(this.directory, "new"));
  }

  /** Lets a node connect within the time that an agent takes to try again. */
  async connect(name: string): Promise<void> {
    await clock.pause(this.#random.int(3000));
    await this.#manager!.connect(this.node(name));
  }

  copyState(): CommittedState {
    const copy = new CommittedState(this.log);
    const changes = KINDS.flatMap((kind) => this.state.all(kind).map((object) => ({ kind, action: "create", object })));
    copy.apply(this.state.version, changes as Change[], 0);
    return copy;
  }

  /** tsctl would read the text as a stream, which takes real time. */
  async createSecret(name: string, text: string): Promise<void> {
    const spec = SecretSpec.fromPartial({ annotations: { name }, data: Buffer.from(text) });
    const connection = openConnection({ kind: "unix", path: this.#socket }, { timeoutMs: 30_000 });
    await connection.call(ControlService.createSecret, { spec });
  }

  async run(words: readonly string[]): Promise<Outcome> {
    let output = "";
    const status = await tsctl(this.#socket, words, (text) => {
      output += text;
    });
    return { status, output };
  }

  #node(name: string, directory: string): SimulatedNode {
    const diskOf = (nodeId: string) => this.nodes.find(({ id }) => id === nodeId)!.disk;
    return new SimulatedNode({ name, directory, random: this.#random, witness: this.witness, diskOf });
  }
}
