/** Gives the tasks of a mesh host the real resolver, and tells it of their changes in the agent's order. */
import { isDeepStrictEqual } from "node:util";
import { namespacePath } from "../../../netns/index.js";
import { sandboxNamespace } from "../../../overlay/names.js";
import { type NamedSandbox, NameServer } from "../../../src/agent/dns/name-server.js";
import type { DataPlaneClient } from "../../../src/agent/network/data-plane/data-plane-client.js";
import type { DataPlaneChange, DataPlaneProblem } from "../../../src/agent/network/data-plane/data-plane-protocol.js";
import { RowTable } from "../../../src/agent/network/rows/row-table.js";
import { listsOf } from "../../../src/model/network/task-allow-lists.js";

/** Long enough for a name server in the test's process on a busy machine. */
const UPSTREAM_TIMEOUT_MS = 20_000;

export class HostResolver {
  readonly #nodeId: string;
  readonly #client: DataPlaneClient;
  readonly #server: NameServer;
  readonly #sandboxes = new Map<string, NamedSandbox>();

  constructor(nodeId: string, client: DataPlaneClient, resolvConfPath: string) {
    const rows = new RowTable();
    this.#nodeId = nodeId;
    this.#client = client;
    this.#server = new NameServer({
      directory: { view: () => rows, onChange: () => () => {} },
      listedNames: client,
      resolvConfPath,
      upstreamTimeoutMs: UPSTREAM_TIMEOUT_MS,
      log: (line) => process.stderr.write(`${nodeId}: ${line}\n`),
    });
  }

  /** Passes a change on to the data plane. */
  async change(change: DataPlaneChange): Promise<readonly DataPlaneProblem[]> {
    if (change.kind === "task-gone") {
      this.#sandboxes.delete(change.taskId);
      await this.#server.remove(change.taskId);
    }
    if (change.kind !== "task") return this.#client.change(change);
    const { task } = change;
    const before = this.#sandboxes.get(task.id);
    if (before && !isDeepStrictEqual(before.task.allowTo, task.allowTo)) {
      await this.#server.lookUpNewNames(before, listsOf(task));
    }
    const problems = await this.#client.change(change);
    const path = namespacePath(sandboxNamespace(this.#nodeId, task.id));
    const sandbox = { task: { ...task, hasWayOut: true }, namespacePath: path, networks: [] };
    this.#sandboxes.set(task.id, sandbox);
    await this.#server.add(sandbox);
    return problems;
  }

  stop(): Promise<void> {
    return this.#server.stop();
  }
}
