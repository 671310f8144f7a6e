/**
 * Stores what the agent must know about its own networks after a restart while no manager is reachable: its tasks and their endpoint
 * states, its ingress address, and the rows of the other nodes. Without it, a restarted agent would treat all of that as unwanted.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { type EndpointState, RowUpdate } from "../../api/generated/tswarm/v1/link.js";
import type { Standing } from "../../model/readiness/rotation.js";
import { readStateFile, replaceStateFile, replaceStateFileSync } from "../state-file.js";
import type { IngressFacts } from "./data-plane/data-plane-protocol.js";
import type { LocalTask } from "./local-task.js";
import type { NetworkFacts } from "./network-facts.js";

export interface StoredTask {
  readonly task: LocalTask;
  /** The state of the task's rows; undefined when they are withdrawn while the task still has a sandbox. */
  readonly state?: EndpointState;
}

export interface LocalNetworkState {
  readonly tasks: readonly StoredTask[];
  readonly networks: readonly NetworkFacts[];
  readonly ingress?: IngressFacts;
  /** The revision of the newest row that the node has published; absent in the files of early releases. */
  readonly revision?: number;
  /** What the checks have said, by task id; absent while they have said nothing. */
  readonly standings?: Readonly<Record<string, Standing>>;
}

/** A file of 0.7.0 or earlier has the restricted ports apart from `hostPorts`. */
type SavedTask = StoredTask & { readonly restrictedHostPorts?: LocalTask["hostPorts"] };

/** The file is written for each change of one task, so the others are not converted again. */
const texts = new WeakMap<StoredTask, string>();

function textOf(stored: StoredTask): string {
  if (!texts.has(stored)) texts.set(stored, JSON.stringify(stored));
  return texts.get(stored)!;
}

function fromSaved({ restrictedHostPorts, ...stored }: SavedTask): StoredTask {
  const { task } = stored;
  return restrictedHostPorts
    ? { ...stored, task: { ...task, hostPorts: [...task.hostPorts, ...restrictedHostPorts] } }
    : stored;
}

type SavedState = LocalNetworkState & { readonly knowsHandOvers?: boolean };

/** The files of early releases do not say which tasks administer their networks. Each may, until the agent has adopted it and read its rights. */
function handedOver(stored: StoredTask): StoredTask {
  return { ...stored, task: { ...stored.task, isHandedOver: true } };
}

const EMPTY: LocalNetworkState = { tasks: [], networks: [] };

export class NetworkStateFile {
  readonly #localFile: string;
  readonly #rowsFile: string;

  constructor(directory: string) {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    this.#localFile = join(directory, "local.json");
    this.#rowsFile = join(directory, "rows.binpb");
  }

  readLocal(): LocalNetworkState {
    const saved = readStateFile(this.#localFile, (text) => JSON.parse(text.toString()) as SavedState);
    if (!saved) return EMPTY;
    const { knowsHandOvers, ...state } = saved;
    const tasks = state.tasks.map(fromSaved);
    return { ...state, tasks: knowsHandOvers ? tasks : tasks.map(handedOver) };
  }

  readRows(): RowUpdate | undefined {
    return readStateFile(this.#rowsFile, (bytes) => RowUpdate.decode(bytes));
  }

  /** Writes the local state. Only one call may be in progress at a time. */
  writeLocal(state: LocalNetworkState): Promise<void> {
    const { tasks, ...rest } = state;
    return replaceStateFile(
      this.#localFile,
      `{"knowsHandOvers":true,"tasks":[${tasks.map(textOf).join()}],${JSON.stringify(rest).slice(1)}\n`,
    );
  }

  writeRows(rows: RowUpdate): void {
    replaceStateFileSync(this.#rowsFile, RowUpdate.encode(rows).finish());
  }
}
