/**
 * Keeps a link to one of the managers open: it connects, passes messages to the directory, and connects to the next manager when
 * the link breaks.
 */

import { type ClientDuplexStream, status } from "@grpc/grpc-js";
import type { AgentMessage, ManagerMessage } from "../../api/generated/tswarm/v1/link.js";
import type { Log } from "../../log/log.js";
import type { CallConnection, CallServer } from "../calls/call-server.js";
import { connectionLine } from "../connection-line.js";
import type { RelayDirectory } from "./relay-directory.js";

/** How the use of a manager failed. */
export type ManagerFailure =
  /** The manager answered, but it cannot help at present: it knows no leader, or it is stopping. */
  | "refused"
  /** The manager did not answer: it is down, cut off, or hangs. */
  | "silent";

/** A stream to one manager. */
export interface OpenLink {
  readonly address: string;
  readonly stream: ClientDuplexStream<AgentMessage, ManagerMessage>;
  /** Returns whether the connection is established. */
  isConnected(): boolean;
  /** Connects to the same manager for a call, which may outlast the link. */
  connect(isBulk: boolean): CallConnection;
  /** Releases the connection. */
  close(failure?: ManagerFailure): void;
}

export interface LinkClientOptions {
  readonly directory: RelayDirectory;
  /** Accepts the calls that managers announce. */
  readonly calls: Pick<CallServer, "take">;
  /** Opens a stream to the manager that is the best choice at the time. @throws Error when none is known */
  readonly open: () => OpenLink;
  readonly random: () => number;
  readonly log: Log;
}

/** The bounds of the reconnection backoff, which are those of the dispatcher session and of SwarmKit's agent. */
const INITIAL_BACKOFF_MS = 100;
const MAX_BACKOFF_MS = 8000;
/** For this long after a link broke, the backoff is capped at a lower value, because a new leader takes only a second or two to be elected. */
const FAST_RETRY_WINDOW_MS = 10_000;
/** The backoff cap right after a link broke, so that a new leader is found within a second of its election. */
const FAST_RETRY_MAX_BACKOFF_MS = 1000;
/** The timeout for connecting. It allows for one retransmitted SYN, and then moves on to another manager. */
const CONNECT_TIMEOUT_MS = 3000;

interface ActiveLink {
  readonly link: OpenLink;
  readonly end: (reason: string, failure: ManagerFailure) => void;
}

export class LinkClient {
  readonly #options: LinkClientOptions;
  #current: ActiveLink | undefined;
  #timer: NodeJS.Timeout | undefined;
  #backoffMs = INITIAL_BACKOFF_MS;
  #disconnectedAtMs = 0;
  #stopped = false;

  constructor(options: LinkClientOptions) {
    this.#options = options;
  }

  /** Connects at once, unless a link is open. A new session calls for that: under Docker's lead the backoff has grown, and the leader may be another. */
  start(): void {
    if (this.#stopped) return;
    this.#backoffMs = INITIAL_BACKOFF_MS;
    this.#disconnectedAtMs = performance.now();
    if (this.#current) return;
    clearTimeout(this.#timer);
    this.#dial();
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
    this.#options.directory.linkDown();
    this.#current?.link.stream.cancel();
    this.#current?.link.close();
  }

  /** Gives up a link to this manager at once, because the manager does not answer any more. */
  leave(address: string): void {
    if (this.#current?.link.address === address) this.#current.end("no response from the manager", "silent");
  }

  #dial(): void {
    const { directory, calls, open, log } = this.#options;
    let link: OpenLink;
    try {
      link = open();
    } catch (error) {
      log(`cannot connect to a manager: ${(error as Error).message}`, "warning");
      this.#redial();
      return;
    }
    const { stream } = link;
    let ended = false;
    let answered = false;
    const connectTimer = setTimeout(() => {
      if (!answered && !link.isConnected()) end("no connection", "silent");
    }, CONNECT_TIMEOUT_MS);
    const end = (reason: string, failure: ManagerFailure) => {
      if (ended) return;
      ended = true;
      clearTimeout(connectTimer);
      if (this.#stopped) return;
      // An unreachable manager is tried again and again, so only the end of an established link is logged.
      if (answered) {
        const effect = `this node lost the connection to the manager at ${link.address}`;
        log(connectionLine(effect, reason, "tswarmd reconnects by itself"), "warning");
        this.#disconnectedAtMs = performance.now();
      }
      this.#current = undefined;
      directory.linkDown();
      stream.cancel();
      link.close(failure);
      this.#redial();
    };
    this.#current = { link, end };
    stream.on("data", (message: ManagerMessage) => {
      if (ended) return;
      answered = true;
      this.#backoffMs = INITIAL_BACKOFF_MS;
      if (message.message?.$case === "call") calls.take(message.message.value, (isBulk) => link.connect(isBulk));
      else directory.received(message);
    });
    stream.on("error", (error: Error & { readonly code?: status }) => {
      // Every manager of tswarm has the service, so this one or the leader behind it is Docker's.
      if (error.code === status.UNIMPLEMENTED && !ended && !this.#stopped) directory.metDocker();
      end(error.message, link.isConnected() ? "refused" : "silent");
    });
    stream.on("end", () => end("closed by the manager", "refused"));
    directory.linkUp({ send: (message) => stream.write(message) });
  }

  #redial(): void {
    const isFastRetry = performance.now() - this.#disconnectedAtMs < FAST_RETRY_WINDOW_MS;
    const pauseMs =
      Math.min(this.#backoffMs, isFastRetry ? FAST_RETRY_MAX_BACKOFF_MS : MAX_BACKOFF_MS) *
      (0.5 + this.#options.random() / 2);
    this.#backoffMs = Math.min(this.#backoffMs * 2, MAX_BACKOFF_MS);
    this.#timer = setTimeout(() => this.#dial(), pauseMs);
  }
}
