/**
 * The network of a simulated node. Rows pass through the real relay, and the real rules choose among them. Like a
 * kernel, it keeps its sandboxes and rows while no agent runs.
 */
import type { Endpoint } from "../../../src/agent/cluster-view.js";
import type { RelayDirectory } from "../../../src/agent/link/relay-directory.js";
import { type LocalTask, readTask } from "../../../src/agent/network/local-task.js";
import { endpointId, taskEndpoints } from "../../../src/agent/network/rows/endpoint-rows.js";
import { RowTable } from "../../../src/agent/network/rows/row-table.js";
import { usableRows } from "../../../src/agent/network/wanted/usable-rows.js";
import { TaskError } from "../../../src/agent/runtime/contract.js";
import type { TaskNetwork } from "../../../src/agent/worker/sandbox-lifecycle.js";
import { EndpointState } from "../../../src/api/generated/tswarm/v1/link.js";
import { bareAddress } from "../../../src/model/network/address.js";
import type { SimulatedProcess } from "../../simulation/process-host.js";
import type { PlantedInCluster } from "../planted.js";

interface Sandbox {
  readonly task: LocalTask;
  /** Undefined once its rows are withdrawn. */
  state: EndpointState | undefined;
}

const DEADLINE_MS = 1000;

export class NodeNetwork {
  readonly #sandboxes = new Map<string, Sandbox>();
  readonly #rows = new RowTable();
  readonly #flaws: PlantedInCluster;
  #usable: readonly Endpoint[] | undefined;
  #revision = 0;

  constructor(
    readonly nodeId: string,
    flaws: PlantedInCluster,
  ) {
    this.#flaws = flaws;
  }

  get tasks(): readonly LocalTask[] {
    return [...this.#sandboxes.values()].map(({ task }) => task);
  }

  /** The rows by which the node forwards and balances. The simulation has one network. */
  get rows(): readonly Endpoint[] {
    const rows = { endpoints: [...this.#rows.endpoints.values()], services: [] };
    this.#usable ??= usableRows(rows, { nodeId: this.nodeId, network: undefined }).endpoints;
    return this.#usable;
  }

  /** Returns the local task that gets the packets for an address. */
  taskAt(address: string): LocalTask | undefined {
    return this.tasks.find((task) => addressOf(task) === address);
  }

  /** Gives the network to a new agent. @param steps take the time that the kernel would take */
  adopt(process: SimulatedProcess, directory: RelayDirectory, steps: TaskNetwork): TaskNetwork {
    const { rows: planted = (update) => update } = this.#flaws;
    directory.restore(this.#rows.snapshot());
    directory.onChange((update) => {
      if (!process.isAlive) return;
      this.#rows.apply(planted(update), ({ nodeId }) => nodeId === this.nodeId);
      this.#usable = undefined;
      if (update.revision > 0) directory.applied(update.revision);
    });
    const subscribe = (): void =>
      directory.subscribe(new Set(this.tasks.flatMap(({ attachments }) => attachments.map((one) => one.networkId))));
    const publish = async (taskId: string, state: EndpointState): Promise<void> => {
      const sandbox = this.#sandboxes.get(taskId);
      if (sandbox?.state === undefined || !process.isAlive) return;
      sandbox.state = state;
      const owner = { nodeId: this.nodeId, tunnelAddress: "192.0.2.1", pathMtu: 1500, networkKey: 0 };
      const rows = taskEndpoints(sandbox.task, state, ++this.#revision, owner);
      await Promise.all(rows.map((row) => directory.publish(row, DEADLINE_MS)));
    };
    const withdraw = (taskId: string): void => {
      const sandbox = this.#sandboxes.get(taskId);
      if (!sandbox || !process.isAlive) return;
      sandbox.state = undefined;
      for (const { networkId } of sandbox.task.attachments) directory.withdraw(endpointId(taskId, networkId));
    };
    subscribe();
    for (const [id, { state }] of this.#sandboxes) if (state !== undefined) void publish(id, state);
    return {
      connect: async (task) => {
        this.#build(readTask(task).task);
        subscribe();
        const sandbox = await steps.connect(task);
        await publish(task.id, this.#sandboxes.get(task.id)?.state ?? EndpointState.ENDPOINT_CONNECTED);
        return sandbox;
      },
      activate: (task) => steps.activate(task).then(() => publish(task.id, EndpointState.ENDPOINT_ACTIVE)),
      drain: (task) => publish(task.id, EndpointState.ENDPOINT_DRAINING).then(() => steps.drain(task)),
      withdraw,
      release: async (taskId) => {
        withdraw(taskId);
        await steps.release(taskId);
        this.#sandboxes.delete(taskId);
        subscribe();
      },
    };
  }

  /** @throws TaskError while another sandbox of the node has the task's address */
  #build(task: LocalTask): void {
    const address = addressOf(task);
    const rival = address === undefined ? undefined : this.taskAt(address);
    if (rival && rival.id !== task.id) throw new TaskError(`${address} is in use by ${rival.name}`, false);
    const state = this.#sandboxes.get(task.id)?.state ?? EndpointState.ENDPOINT_CONNECTED;
    this.#sandboxes.set(task.id, { task, state });
  }
}

export function addressOf({ attachments: [attachment] }: LocalTask): string | undefined {
  return attachment && bareAddress(attachment.addressPrefix);
}
