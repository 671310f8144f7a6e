/**
 * A subscription is one reader of logs. The nodes of the selected tasks are asked; what each publishes in the order of time is merged into one order,
 * and sent as fast as the reader takes it. A node is read only as fast as that: one batch of each is held here, however much they have.
 * This module decides which nodes are asked, how long each is waited for, and when nothing more can come.
 * Without `follow` the whole output is in order: the first line is sent once every node has answered. With it, a node that has nothing at present
 * delays nobody, and one that does not say so delays the others for a second at most.
 */
import type {
  LogContext,
  LogSelector,
  LogSubscriptionOptions,
  SubscribeLogsMessage,
} from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Clock } from "../../async/clock.js";
import { taskLabel } from "../../model/labels/task-label.js";
import { NOTICES, outputStreams, TAIL_ALL } from "../../model/logs/log-protocol.js";
import type { ResponseStream } from "../../rpc/server-call.js";
import { notFound } from "../../rpc/status-error.js";
import type { StoreEvent } from "../../store/change.js";
import type { Store } from "../../store/store.js";
import type { Listeners } from "./listeners.js";
import { MergedOutput } from "./merged-output.js";
import type { NodeLogSource } from "./node-log-source.js";
import { type Publisher, Publishers } from "./publishers.js";
import {
  incomplete,
  isExhausted,
  isSelected,
  isUnplaced,
  missingText,
  selectedTasks,
  unplacedText,
  watched,
} from "./selection.js";

export interface SubscriptionDependencies {
  readonly store: Store;
  readonly clock: Clock;
  readonly listeners: Listeners;
}

/** The resolution of a subscription's timeouts, which is a quarter of the shortest one. */
const POLL_INTERVAL_MS = 250;
/** How long a node that does not listen is waited for, which lets an agent that has just lost its manager reconnect. */
const LISTENER_TIMEOUT_MS = 4000;
/** How long a node may send nothing before its logs count as missing. It may be searching large files, but all other output waits for it. */
const ANSWER_TIMEOUT_MS = 10_000;
/** How long a silent node may delay the lines of others when following. A longer wait would order lines better, but the output would no longer feel live. */
const FOLLOW_TIMEOUT_MS = 1000;
const DEFAULT_OPTIONS: LogSubscriptionOptions = { streams: [], follow: false, tail: TAIL_ALL, since: undefined };

export class Subscription {
  readonly id: string;
  readonly #selector: LogSelector;
  readonly #options: LogSubscriptionOptions;
  readonly #output: MergedOutput;
  readonly #deps: SubscriptionDependencies;
  readonly #lanes = new Map<string, NodeLogSource>();
  readonly #unplaced = new Map<string, string>();
  readonly #publishers: Publishers;
  #endWatch: () => void = () => {};
  #cancelTimeoutCheck: () => void = () => {};
  #hasStarted = false;
  #isOver = false;

  constructor(
    id: string,
    selector: LogSelector,
    options: LogSubscriptionOptions | undefined,
    stream: ResponseStream<SubscribeLogsMessage>,
    dependencies: SubscriptionDependencies,
  ) {
    const { streams, ...rest } = options ?? DEFAULT_OPTIONS;
    this.id = id;
    this.#selector = selector;
    this.#options = { ...rest, streams: outputStreams(streams) };
    this.#output = new MergedOutput(stream, streams.includes(NOTICES));
    this.#deps = dependencies;
    this.#publishers = new Publishers({
      store: dependencies.store,
      selector,
      passOn: () => this.#flush(),
      say: (context, text) => this.#sendNotice(context, text),
      done: (lane) => this.#done(lane),
      broke: (lane) => this.#broke(lane),
    });
  }

  start(): void {
    if (this.#isOver) return;
    const { store } = this.#deps;
    this.#output.onDrain(() => this.#flush());
    const { seen, end } = store.viewAndWatch(
      (read) => selectedTasks(read, this.#selector),
      watched(this.#selector),
      (events) => this.#changed(events),
    );
    this.#endWatch = end;
    for (const task of seen) this.#handleTask(task);
    for (const nodeId of this.#selector.nodeIds) if (!this.#lanes.has(nodeId)) this.#open(nodeId);
    for (const lane of this.#lanes.values()) this.#requestLogs(lane);
    this.#hasStarted = true;
    this.#checkTimeouts();
  }

  /** Sends the subscription to a node that has started to listen. */
  heard(nodeId: string): void {
    const lane = this.#lanes.get(nodeId);
    if (!lane || (lane.state !== "unheard" && !(this.#options.follow && lane.state === "missing"))) return;
    if (lane.state === "missing")
      this.#sendNotice({ ...EMPTY_CONTEXT, nodeId }, `node ${this.#nameOf(nodeId)} is available again`);
    this.#requestLogs(lane);
  }

  /** Handles a node that no longer listens. What it publishes meanwhile still counts. */
  unheard(nodeId: string): void {
    const lane = this.#lanes.get(nodeId);
    if (lane?.state === "asked") this.#requestLogs(lane);
  }

  /**
   * Opens the publisher that receives a node's logs.
   * @throws StatusError for a node that was not asked for logs
   */
  publisher(nodeId: string): Publisher {
    const lane = this.#lanes.get(nodeId);
    if (!lane || lane.state === "done" || lane.state === "missing")
      throw notFound(
        `log lines were refused, because the manager expects none from node ${nodeId} for the log request ${this.id}`,
      );
    return this.#publishers.open(lane);
  }

  /** Ends the subscription when the reader has disconnected, or when the broker stops. */
  end(reason?: Error): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#endWatch();
    this.#cancelTimeoutCheck();
    for (const lane of this.#lanes.values()) {
      if (lane.state !== "asked" && lane.state !== "publishing") continue;
      this.#deps.listeners.tell(lane.nodeId, { ...this.#message(lane), close: true });
    }
    this.#publishers.endAll(notFound(`log subscription ${this.id} has ended`));
    this.#output.end(reason);
  }

  #changed(events: readonly StoreEvent[]): void {
    if (this.#isOver) return;
    for (const { kind, object, action } of events) {
      if (kind === "task" && action !== "remove") this.#handleTask(object);
      else if (kind === "task") this.#forget(object);
      else if (kind === "node") {
        const lane = this.#lanes.get(object.id);
        if (lane && (action === "remove" || object.status?.state === NodeState.DOWN)) this.#nodeLost(lane);
      }
    }
    this.#endIfComplete();
  }

  #handleTask(task: Task): void {
    if (!isSelected(this.#selector, task)) return;
    if (isUnplaced(task)) this.#unplaced.set(task.id, taskLabel(task));
    else this.#unplaced.delete(task.id);
    if (task.nodeId === "") return;
    let lane = this.#lanes.get(task.nodeId);
    if (!lane) {
      // Tasks that begin later are shown only to readers that follow.
      if (this.#hasStarted && !this.#options.follow) return;
      lane = this.#open(task.nodeId);
      lane.add(task);
      if (this.#hasStarted) this.#requestLogs(lane);
    } else if (lane.add(task) && this.#options.follow && (lane.state === "done" || lane.state === "missing")) {
      this.#requestLogs(lane);
    }
  }

  #forget({ id, nodeId }: Task): void {
    this.#unplaced.delete(id);
    this.#lanes.get(nodeId)?.remove(id);
  }

  #open(nodeId: string): NodeLogSource {
    const lane = this.#output.open(nodeId);
    this.#lanes.set(nodeId, lane);
    return lane;
  }

  #requestLogs(lane: NodeLogSource): void {
    const { listeners, store } = this.#deps;
    if (listeners.has(lane.nodeId)) {
      lane.state = "asked";
      lane.silentMs = 0;
      lane.merge.expect();
      listeners.tell(lane.nodeId, this.#message(lane));
      return;
    }
    const node = store.view((read) => read.get("node", lane.nodeId));
    if (!node) this.#markMissing(lane, "was removed from the swarm");
    else if (node.status?.state !== NodeState.READY) this.#markMissing(lane, "is not available: it is down");
    else this.#await(lane);
  }

  #await(lane: NodeLogSource): void {
    lane.state = "unheard";
    lane.silentMs = 0;
    if (this.#options.follow) lane.merge.rest();
    else lane.merge.expect();
    this.#flush();
  }

  #message(lane: NodeLogSource) {
    return { id: this.id, selector: this.#selector, options: lane.options(this.#options), close: false };
  }

  #done(lane: NodeLogSource): void {
    lane.state = "done";
    this.#endLane(lane);
  }

  #broke(lane: NodeLogSource): void {
    if (lane.broke()) this.#requestLogs(lane);
    else this.#markMissing(lane, "keeps disconnecting");
  }

  #nodeLost(lane: NodeLogSource): void {
    // A node that listens is reachable, whatever has become of its session.
    if (lane.state === "done" || lane.state === "missing" || this.#deps.listeners.has(lane.nodeId)) return;
    this.#markMissing(lane, "went down");
  }

  #markMissing(lane: NodeLogSource, reason: string): void {
    this.#publishers.end(
      lane,
      notFound(
        `the manager no longer collects logs from node ${lane.nodeId} for this request; the reader may miss lines of that node, and can ask for the logs again`,
      ),
    );
    lane.cut();
    lane.state = "missing";
    lane.reason = lane.isNeeded ? missingText(this.#nameOf(lane.nodeId), reason, lane.sources) : "";
    if (lane.reason) this.#sendNotice({ ...EMPTY_CONTEXT, nodeId: lane.nodeId }, lane.reason);
    this.#endLane(lane);
  }

  /** Closes a lane, except for readers that follow, because the node may publish again. */
  #endLane(lane: NodeLogSource): void {
    if (this.#options.follow) lane.merge.rest();
    else lane.merge.close();
    this.#flush();
  }

  #flush(): void {
    if (!this.#isOver) this.#output.passOn();
    this.#endIfComplete();
  }

  #sendNotice(context: LogContext | undefined, text: string): void {
    if (!this.#isOver) this.#output.say(context ?? EMPTY_CONTEXT, text, this.#deps.clock.now());
  }

  /** Ends the stream when nothing more can come. */
  #endIfComplete(): void {
    if (this.#isOver || !this.#hasStarted || !this.#output.isEmpty) return;
    const lanes = [...this.#lanes.values()];
    const areOver = lanes.every(({ state }) => state === "done" || state === "missing");
    if (this.#options.follow) {
      const { store } = this.#deps;
      if (!store.view((read) => isExhausted(read, this.#selector))) return;
      const isQuiet = !this.#output.isAwaiting && this.#output.quietMs > FOLLOW_TIMEOUT_MS;
      if (!areOver && !isQuiet) return;
    } else if (!areOver) {
      return;
    }
    const reasons = lanes.filter(({ state }) => state === "missing").map(({ reason }) => reason);
    for (const [id, name] of this.#unplaced) reasons.push(unplacedText(name, id));
    this.end(incomplete(reasons.filter(Boolean)));
  }

  /** Handles nodes that took too long. The time is counted in polling intervals, because the wall clock may be changed. */
  #checkTimeouts(): void {
    if (this.#isOver) return;
    this.#output.quietMs += POLL_INTERVAL_MS;
    const { follow } = this.#options;
    for (const lane of this.#lanes.values()) {
      lane.silentMs += POLL_INTERVAL_MS;
      const { silentMs } = lane;
      if (lane.state === "unheard") {
        if (silentMs > LISTENER_TIMEOUT_MS)
          this.#markMissing(lane, "is not available: its agent does not accept log subscriptions");
      } else if (!lane.merge.isAwaited) {
      } else if (this.#output.isBlocked) {
        lane.silentMs = 0;
      } else if (follow && silentMs > FOLLOW_TIMEOUT_MS) {
        lane.saysRest = false;
        lane.merge.rest();
      } else if (silentMs > ANSWER_TIMEOUT_MS) {
        this.#markMissing(lane, `has not responded for ${ANSWER_TIMEOUT_MS / 1000} seconds`);
      }
    }
    this.#flush();
    if (!this.#isOver) this.#cancelTimeoutCheck = this.#deps.clock.after(POLL_INTERVAL_MS, () => this.#checkTimeouts());
  }

  #nameOf(nodeId: string): string {
    const node = this.#deps.store.view((read) => read.get("node", nodeId));
    const hostname = node?.description?.hostname;
    return hostname ? `${hostname} (${nodeId})` : nodeId;
  }
}

const EMPTY_CONTEXT: LogContext = { serviceId: "", nodeId: "", taskId: "" };
