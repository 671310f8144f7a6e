/** Sends messages to one of SwarmKit's managers by docker.swarmkit.v1.Raft/ProcessRaftMessage, one at a time. */
import { type Client, type ServiceError, status } from "@grpc/grpc-js";
import { RaftService } from "../../api/generated/docker/swarmkit/v1/raft.js";
import { callUnary } from "../../rpc/client-call.js";
import type { TransportLimits } from "./limits.js";
import type { StreamEnd } from "./message-stream.js";
import type { Outbox } from "./outbox.js";
import { isMemberRemovedError } from "./peer-channel.js";

export interface CallEvents {
  /** Called when the peer has accepted a message. */
  answered(): void;
  /** Called when the peer has rejected a message; the next one is sent nevertheless. */
  refused(error: StreamEnd): void;
  /** Called when no message is waiting or being sent. */
  drained(): void;
  /** Called once when the connection is unusable, but never after {@link SwarmKitCalls.close}. */
  ended(end: StreamEnd): void;
}

/** The status codes that mean that the peer is unreachable or does not offer this service. */
const LOST: ReadonlySet<status> = new Set([status.UNAVAILABLE, status.DEADLINE_EXCEEDED, status.UNIMPLEMENTED]);

export interface CallOptions {
  readonly client: Client;
  readonly outbox: Outbox;
  readonly limits: TransportLimits;
}

export class SwarmKitCalls {
  readonly #options: CallOptions;
  readonly #events: CallEvents;
  #isBusy = false;
  #isOver = false;

  constructor(options: CallOptions, events: CallEvents) {
    this.#options = options;
    this.#events = events;
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  flush(): void {
    const { client, outbox, limits } = this.#options;
    if (this.#isBusy || this.#isOver) return;
    // A batch has at least one message, however small its limit is.
    const [message] = outbox.take(0).messages;
    if (!message) {
      this.#events.drained();
      return;
    }
    this.#isBusy = true;
    const settings = { timeoutMs: limits.callTimeoutMs };
    callUnary(client, RaftService.processRaftMessage, { message }, settings).then(
      () => this.#settled(undefined),
      (error: ServiceError) => this.#settled(error),
    );
  }

  close(): void {
    this.#isOver = true;
  }

  #settled(error: ServiceError | undefined): void {
    this.#isBusy = false;
    if (this.#isOver) return;
    if (!error) this.#events.answered();
    else {
      this.#options.outbox.lost(1);
      if (LOST.has(error.code) || isMemberRemovedError(error)) {
        this.#isOver = true;
        this.#events.ended(error);
        return;
      }
      this.#events.refused(error);
    }
    this.flush();
  }
}
