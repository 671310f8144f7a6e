/** Implements `tsctl net inspect SERVICE --watch`. */

import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  type ConnectionEvent,
  type FollowRequest,
  type FollowResponse,
  ConnectionEvent_Outcome as Outcome,
  TaskTrafficService,
} from "../../api/generated/tswarm/v1/task_traffic.js";
import { pause } from "../../async/timeout.js";
import { endText } from "../../diagnosis/connections/calls.js";
import { enforcedIn } from "../../diagnosis/connections/lists.js";
import { type PeerFinder, peerFinder } from "../../diagnosis/connections/peers.js";
import { startedTasks } from "../../diagnosis/connections/survey.js";
import { hostOf, shownTaskName } from "../../diagnosis/wording.js";
import { enforcesAllowLists } from "../../model/labels/node-labels.js";
import { ALLOW_FROM_LABEL, ALLOW_TO_LABEL } from "../../model/network/allow-lists.js";
import { enforcedClients } from "../../model/network/list-ports.js";
import { networkOfNode } from "../../model/network/node-local-networks.js";
import { hasEnded } from "../../model/task-states.js";
import { counted, formatEnum } from "../../model/text/format.js";
import { type Connection, type Exchange, hasStatus } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { Status } from "../../operations/rpc-status.js";
import { type ClusterSnapshot, snapshotOf } from "../../operations/snapshot/cluster-snapshot.js";
import { CommandError, ExitCode } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { listFacts } from "./cluster-facts.js";

/** How often new tasks and their addresses are looked for. */
const REFRESH_MS = 2000;
const MAX_TASKS_OF_NODE = 256;

type FollowCall = Exchange<FollowRequest, FollowResponse>;

/** Prints a line for each new connection and failed look-up of a service, until Ctrl-C. @throws ClientError */
export async function watchConnections(invocation: Invocation, id: string, name: string): Promise<number> {
  const connection = await invocation.connect();
  const objects = snapshotOf(await listFacts(connection));
  if (objects.tasksByService.get(id)?.some((task) => !hasEnded(task) && networkOfNode(task) === "host")) {
    throw new CommandError(
      `cannot watch service ${name}, because it uses the host's network, where its connections cannot be told from those of the host`,
    );
  }
  const watch = new Watch(invocation, connection, objects);
  const { signal } = watch.end;
  const restore = invocation.terminal.onInterrupt(() => watch.end.abort());
  invocation.terminal.writeError(`Watching the connections of ${visible(name)}. Press Ctrl-C to stop.\n`);
  try {
    while (!signal.aborted) {
      if (!watch.follow(id)) throw new CommandError(`service ${name} was removed`);
      await pause(REFRESH_MS, signal);
      if (!signal.aborted) await watch.refresh();
    }
    if (signal.reason instanceof ClientError) throw signal.reason;
    return ExitCode.interrupted;
  } finally {
    restore();
    watch.close();
  }
}

class Watch {
  /** Aborted by Ctrl-C, or with the error that ends the command. */
  readonly end = new AbortController();
  /** By the ids of their nodes. */
  readonly #calls = new Map<string, Promise<FollowCall>>();
  /** The last warning about each node, and about the manager. It is not repeated before an answer. */
  readonly #warned = new Map<string, string>();
  #peerOf: PeerFinder;

  constructor(
    private readonly invocation: Invocation,
    private readonly connection: Connection,
    private snapshot: ClusterSnapshot,
  ) {
    this.#peerOf = peerFinder(snapshot);
  }

  async refresh(): Promise<void> {
    try {
      this.snapshot = snapshotOf(await listFacts(this.connection));
      this.#peerOf = peerFinder(this.snapshot);
      this.#warned.delete("");
    } catch (error) {
      this.#fail("", error);
    }
  }

  /** Tells each node which tasks to follow. @returns false when the service is gone */
  follow(serviceId: string): boolean {
    const service = this.snapshot.services.get(serviceId);
    if (!service) return false;
    const tasks = startedTasks(this.snapshot, service);
    // Every node checks the clients of the routing mesh.
    const hasClientList = enforcedClients(enforcedIn(this.snapshot, service).spec) !== undefined;
    const checking = [...this.snapshot.nodes.values()].filter(
      ({ description, status }) =>
        hasClientList && status?.state === NodeState.READY && enforcesAllowLists(description),
    );
    const nodeIds = [...tasks.map(({ nodeId }) => nodeId), ...checking.map(({ id }) => id), ...this.#calls.keys()];
    for (const nodeId of new Set(nodeIds)) {
      const taskIds = tasks.flatMap((task) => (task.nodeId === nodeId ? task.id : [])).slice(0, MAX_TASKS_OF_NODE);
      const call = this.#calls.get(nodeId) ?? this.#open(nodeId);
      // Its reader reports a failure.
      call.then((open) => (open.isBlocked ? undefined : open.send({ nodeId, taskIds, serviceId }))).catch(() => {});
    }
    return true;
  }

  close(): void {
    this.end.abort();
    for (const call of this.#calls.values()) call.then((open) => open.close()).catch(() => {});
  }

  #open(nodeId: string): Promise<FollowCall> {
    const call = this.connection.exchange(TaskTrafficService.follow);
    this.#calls.set(nodeId, call);
    this.#read(nodeId, call)
      .catch((error: unknown) => this.#fail(nodeId, error))
      .finally(() => this.#calls.delete(nodeId));
    return call;
  }

  async #read(nodeId: string, call: Promise<FollowCall>): Promise<void> {
    const { terminal } = this.invocation;
    for await (const { events, omitted } of (await call).responses) {
      this.#warned.delete(nodeId);
      await terminal.pass(Buffer.from(events.map((event) => this.#line(nodeId, event)).join("")), "output");
      const host = hostOf(this.snapshot, nodeId);
      if (omitted > 0)
        printWarnings(terminal, [
          `the output omits ${counted(omitted, "event")} of ${host}, because events occur there too fast to show them all`,
        ]);
    }
  }

  #line(nodeId: string, event: ConnectionEvent): string {
    const { format, resolveNames } = this.invocation.settings;
    const { taskId, atMs, isIncoming, protocol, peer, port, name, isUnlisted } = event;
    const own = this.snapshot.tasks.get(taskId);
    const task = own ? shownTaskName(this.snapshot, own) : taskId;
    const host = hostOf(this.snapshot, nodeId);
    const peerName = resolveNames && peer !== "" ? this.#peerOf(peer, nodeId).name : peer;
    const time = new Date(atMs).toISOString();
    const outcome = formatEnum(Outcome, event.outcome).replaceAll(" ", "-");
    if (format === "json") {
      return `${JSON.stringify({ time, taskId, task, outcome, isIncoming, protocol, peer, peerName, port, name, host, isUnlisted })}\n`;
    }
    const [from, to] = isIncoming ? [peerName, task || host] : [task, peerName];
    const list = isIncoming ? ALLOW_FROM_LABEL : ALLOW_TO_LABEL;
    const result = event.outcome === Outcome.NOT_ALLOWED ? `not in ${list}` : outcome;
    const text =
      event.outcome === Outcome.NAME_NOT_FOUND
        ? `${task} -> ${name}  ${isUnlisted ? `name not in ${ALLOW_TO_LABEL}` : "name not found"}`
        : `${from} -> ${protocol === "" ? to : endText(to, port, protocol)}  ${result}`;
    return `${time.slice(11, 23)}  ${visible(text)}\n`;
  }

  #fail(nodeId: string, error: unknown): void {
    if (this.end.signal.aborted) return;
    if (hasStatus(error, Status.PERMISSION_DENIED) || hasStatus(error, Status.UNAUTHENTICATED)) {
      this.end.abort(error);
      return;
    }
    const reason = (error as Error).message;
    const text = nodeId === "" ? reason : `the tasks on ${hostOf(this.snapshot, nodeId)} are not watched: ${reason}`;
    if (this.#warned.get(nodeId) !== text) printWarnings(this.invocation.terminal, [text]);
    this.#warned.set(nodeId, text);
  }
}
