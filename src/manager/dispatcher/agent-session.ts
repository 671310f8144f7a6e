/** An agent session is one session of a node with this manager. It sends the node its updates and assignments over one stream, or over two. */

import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { withoutRestrictedHostPorts } from "../../model/ports/publish-rows.js";
import type { Store } from "../../store/store.js";
import type { StoreReader } from "../../store/tables.js";
import { isUnheard } from "../recovery-holds.js";
import type { TaskAmendment } from "../task-rules/task-amendment.js";
import { AssignmentFeed, type FeedMessage } from "./assignment-feed.js";
import type { AssignmentWriter, SharedUpdates, Wrapping } from "./assignment-writer.js";
import type { NodeSession } from "./node-sessions.js";
import { concernsAgent, type SessionUpdates } from "./session-updates.js";

/** A stream on which encoded messages are sent to an agent. */
export interface AgentSink {
  readonly wrapping: Wrapping;
  /** True while the stream takes no more data; changes collect meanwhile, and are sent as one message afterwards. */
  readonly blocked: boolean;
  send(message: Buffer): void;
}

export interface AgentSessionOptions {
  readonly session: NodeSession;
  readonly store: Store;
  readonly updates: SessionUpdates;
  readonly writer: AssignmentWriter;
  readonly amendments?: readonly TaskAmendment[] | undefined;
}

export class AgentSession {
  readonly #options: AgentSessionOptions;
  #session: AgentSink | undefined;
  #assignments:
    | { readonly outlet: AgentSink; readonly feed: AssignmentFeed; readonly encode: (message: FeedMessage) => Buffer }
    | undefined;
  /** The outlet that has asked for assignments while the node had yet to be heard after a recovery. */
  #deferred: AgentSink | undefined;
  #sentNode: Node | undefined;
  #sentUpdates: SharedUpdates | undefined;

  constructor(options: AgentSessionOptions) {
    this.#options = options;
  }

  get session(): NodeSession {
    return this.#options.session;
  }

  get nodeId(): string {
    return this.#options.session.nodeId;
  }

  /** Sends the node's own object and the cluster's settings over this outlet from now on, starting with a complete message. */
  tellSession(outlet: AgentSink): void {
    this.#session = outlet;
    this.#sendSession();
  }

  /** Sends the node's assignments over this outlet from now on, starting with a complete message. */
  tellAssignments(outlet: AgentSink): void {
    const { writer, store } = this.#options;
    this.#deferred = store.view((read) => isUnheard(read, this.nodeId)) ? outlet : undefined;
    if (this.#deferred) return;
    const feed = new AssignmentFeed(this.nodeId);
    this.#feed(outlet, feed, (message) => writer.assignments(message, outlet.wrapping));
  }

  /** Sends task lists to an agent that does not support assignments: each change sends all tasks of the node again, without their secrets and configs. */
  tellTasks(outlet: AgentSink): void {
    const { writer } = this.#options;
    const feed = new AssignmentFeed(this.nodeId);
    this.#feed(outlet, feed, () => writer.tasks([...feed.told].map(withoutRestrictedHostPorts)));
  }

  #feed(outlet: AgentSink, feed: AssignmentFeed, encode: (message: FeedMessage) => Buffer): void {
    this.#assignments = { outlet, feed, encode };
    const message = this.#options.store.view((read) => {
      const tasks = read.find("task", "node", this.nodeId).map((task) => this.#amended(task, read));
      return feed.complete(tasks, read);
    });
    outlet.send(encode(message));
  }

  #amended(task: Task, read: StoreReader): Task {
    const last = this.#assignments?.feed.latest(task.id);
    return (this.#options.amendments ?? []).reduce((amended, one) => one.amend(amended, read, last), task);
  }

  endAssignments(outlet: AgentSink): void {
    if (this.#assignments?.outlet === outlet) this.#assignments = undefined;
    if (this.#deferred === outlet) this.#deferred = undefined;
  }

  /** Forgets both outlets when the session has ended. */
  close(): void {
    this.#session = undefined;
    this.#assignments = undefined;
    this.#deferred = undefined;
  }

  /** Notes that a task of the node has changed; the task is undefined when it was deleted. @returns whether there is something to send */
  noteTask(id: string, task: Parameters<AssignmentFeed["note"]>[1]): boolean {
    const amended = task && this.#options.store.view((read) => this.#amended(task, read));
    return this.#assignments?.feed.note(id, amended) ?? false;
  }

  /** Sends all pending messages, except to an outlet that is blocked. */
  flush(): void {
    this.#sendSession();
    if (this.#deferred) this.tellAssignments(this.#deferred);
    if (!this.#assignments || this.#assignments.outlet.blocked) return;
    const { outlet, feed, encode } = this.#assignments;
    const message = this.#options.store.view((read) => feed.next(read));
    if (message) outlet.send(encode(message));
  }

  #sendSession(): void {
    const { session, store, updates, writer } = this.#options;
    const outlet = this.#session;
    if (!outlet || outlet.blocked) return;
    const node = store.view((read) => read.get("node", this.nodeId));
    const isSameNode = node && this.#sentNode && !concernsAgent(node, this.#sentNode);
    if (!node || (isSameNode && this.#sentUpdates === updates.bytes)) return;
    this.#sentNode = node;
    this.#sentUpdates = updates.bytes;
    const message = writer.session(session.id, node, updates.bytes, outlet.wrapping);
    outlet.send(outlet.wrapping === "order" ? Buffer.concat([message, updates.orderFields]) : message);
  }
}
