/**
 * A session over tswarm's own stream, which carries everything; it falls back to SwarmKit's calls where the manager does not know that stream.
 */
import { randomUUID } from "node:crypto";
import { type Client, type ClientDuplexStream, type ServiceError, status } from "@grpc/grpc-js";
import type { AssignmentsMessage } from "../../api/generated/docker/swarmkit/v1/dispatcher.js";
import { AssignmentsMessage_Type } from "../../api/generated/docker/swarmkit/v1/dispatcher.js";
import type { NodeDescription } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type NodeOrder, type NodeReport, NodeSessionService } from "../../api/generated/tswarm/v1/dispatcher.js";
import { FIRST_LEVEL } from "../../model/nodes/levels.js";
import {
  DispatcherError,
  type DispatcherStream,
  type DispatcherTransport,
  dispatcherError,
  type RefusedStatus,
  type SessionFailure,
  type SessionHandlers,
  type StreamHandlers,
} from "./dispatcher-transport.js";
import type { StatusBatch } from "./status-queue.js";

/** Identifies this process: the same node on a copy of this machine has another value. */
export const INSTANCE = randomUUID();

/**
 * Creates a transport that prefers tswarm's own stream.
 * @param fallback takes over, from the beginning, where the stream is not known; closes the connection in any case
 * @param onUnimplemented called when the manager does not know the stream
 */
export function streamTransport(
  client: Client,
  fallback: DispatcherTransport,
  onUnimplemented: () => void = () => {},
): DispatcherTransport {
  return new StreamTransport(client, fallback, onUnimplemented);
}

interface PendingCall<T> {
  resolve(answer: T): void;
  reject(error: DispatcherError): void;
}

class StreamTransport implements DispatcherTransport {
  readonly #client: Client;
  readonly #fallback: DispatcherTransport;
  readonly #onUnimplemented: () => void;
  #stream: ClientDuplexStream<NodeReport, NodeOrder> | undefined;
  #isUnimplemented = false;
  #isClosed = false;
  #assignments: StreamHandlers<AssignmentsMessage> | undefined;
  /** Set from a request for all assignments until its COMPLETE message arrives; messages before that belong to an earlier request. */
  #isStale = false;
  /** The first heartbeat, which waits until the manager has said how often it wants one. */
  #firstHeartbeat: PendingCall<{ readonly periodMs: number }> | undefined;
  #periodMs: number | undefined;
  #report: { readonly number: number; readonly waiting: PendingCall<readonly RefusedStatus[]> } | undefined;
  #sequence = 0;

  constructor(client: Client, fallback: DispatcherTransport, onUnimplemented: () => void) {
    this.#client = client;
    this.#fallback = fallback;
    this.#onUnimplemented = onUnimplemented;
  }

  session(sessionId: string, description: NodeDescription, handlers: SessionHandlers): DispatcherStream {
    const { path, requestSerialize, responseDeserialize } = NodeSessionService.hold;
    const stream = this.#client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
    this.#stream = stream;
    let fallbackStream: DispatcherStream | undefined;
    const end = (error: DispatcherError) => {
      if (this.#isClosed) return;
      this.#end(error);
      handlers.end(error);
    };
    stream.on("data", (message: NodeOrder) => {
      if (!this.#isClosed) this.#received(message, handlers);
    });
    stream.on("error", (error: ServiceError) => {
      if (this.#isClosed) return;
      if (error.code !== status.UNIMPLEMENTED) {
        end(dispatcherError("stream", error));
        return;
      }
      this.#isUnimplemented = true;
      this.#onUnimplemented();
      fallbackStream = this.#fallback.session(sessionId, description, handlers);
    });
    stream.on("end", () => {
      // The error that says how the stream ended is emitted only after "end".
      setImmediate(() => {
        if (!this.#isUnimplemented) end(new DispatcherError("the dispatcher closed the stream", false, false));
      });
    });
    stream.write({ report: { $case: "begin", value: { sessionId, description, instance: INSTANCE } } });
    return {
      cancel: () => {
        this.#end(new DispatcherError("the session was closed by this node", false, false));
        stream.cancel();
        fallbackStream?.cancel();
      },
    };
  }

  assignments(sessionId: string, handlers: StreamHandlers<AssignmentsMessage>): DispatcherStream {
    if (this.#isUnimplemented) return this.#fallback.assignments(sessionId, handlers);
    this.#assignments = handlers;
    this.#isStale = true;
    this.#send({ $case: "assignments", value: {} });
    return {
      cancel: () => {
        if (this.#assignments === handlers) this.#assignments = undefined;
      },
    };
  }

  heartbeat(sessionId: string, timeoutMs: number): Promise<{ readonly periodMs: number }> {
    if (this.#isUnimplemented) return this.#fallback.heartbeat(sessionId, timeoutMs);
    if (this.#periodMs !== undefined) {
      // Later heartbeats are not answered: a session that is over ends the stream, and a manager that is lost ends the connection.
      this.#send({ $case: "heartbeat", value: {} });
      return Promise.resolve({ periodMs: this.#periodMs });
    }
    return callWithTimeout("heartbeat", timeoutMs, (waiting) => {
      this.#firstHeartbeat = waiting;
      this.#send({ $case: "heartbeat", value: {} });
    });
  }

  updateTaskStatus(sessionId: string, updates: StatusBatch, timeoutMs: number): Promise<readonly RefusedStatus[]> {
    if (this.#isUnimplemented) return this.#fallback.updateTaskStatus(sessionId, updates, timeoutMs);
    return callWithTimeout("status update", timeoutMs, (waiting) => {
      this.#sequence++;
      this.#report = { number: this.#sequence, waiting };
      this.#send({ $case: "tasks", value: { number: this.#sequence, updates } });
    });
  }

  close(failure?: SessionFailure): void {
    this.#end(new DispatcherError("the session was closed by this node", false, false));
    this.#fallback.close(failure);
  }

  #send(report: NodeReport["report"]): void {
    if (!this.#isClosed) this.#stream?.write({ report });
  }

  #received({ order, loadBalancer, level = FIRST_LEVEL }: NodeOrder, session: SessionHandlers): void {
    if (loadBalancer !== undefined) session.loadBalancer?.(loadBalancer);
    switch (order?.$case) {
      case "session":
        session.level?.(level);
        session.message(order.value);
        return;
      case "assignments":
        this.#assigned(order.value);
        return;
      case "heartbeat": {
        const { seconds = 0, nanos = 0 } = order.value.period ?? {};
        this.#periodMs = seconds * 1000 + nanos / 1e6;
        this.#firstHeartbeat?.resolve({ periodMs: this.#periodMs });
        this.#firstHeartbeat = undefined;
        return;
      }
      case "taken":
        if (order.value.number !== this.#report?.number) return;
        this.#report.waiting.resolve(order.value.refused);
        this.#report = undefined;
        return;
      default:
      // Messages that only a newer manager knows are ignored.
    }
  }

  #assigned(message: AssignmentsMessage): void {
    if (this.#isStale && message.type !== AssignmentsMessage_Type.COMPLETE) return;
    this.#isStale = false;
    this.#assignments?.message(message);
  }

  #end(error: DispatcherError): void {
    this.#isClosed = true;
    this.#assignments = undefined;
    this.#firstHeartbeat?.reject(error);
    this.#report?.waiting.reject(error);
    this.#firstHeartbeat = undefined;
    this.#report = undefined;
  }
}

function callWithTimeout<T>(what: string, timeoutMs: number, ask: (waiting: PendingCall<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      reject(new DispatcherError(`${what}: no response within ${timeoutMs} ms`, false, false, true));
    }, timeoutMs);
    ask({
      resolve: (answer) => {
        clearTimeout(timer);
        resolve(answer);
      },
      reject: (error) => {
        clearTimeout(timer);
        reject(error);
      },
    });
  });
}
