/** Keeps a manager's dispatcher connected to the leader: directly when this manager leads, and through the relay otherwise. */
import type { Clock } from "../../async/clock.js";
import type { Log } from "../../log/log.js";
import type { ProxyTarget } from "../../rpc/proxy/call-proxy.js";
import { unavailable } from "../../rpc/status-error.js";
import type { Dispatcher } from "./dispatcher.js";
import type { Registrar } from "./registrar.js";
import { RelayClient } from "./relay-client.js";

export interface LeaderConnectorOptions {
  readonly dispatcher: Dispatcher;
  readonly clock: Clock;
  readonly managerNodeId: string;
  /** Returns the registrar while this manager leads. */
  readonly registrar: () => Registrar | undefined;
  /** Returns the leader's client while another manager leads. */
  readonly target: () => ProxyTarget | undefined;
  /** Resolves when this manager's store has applied a version. */
  readonly whenApplied: (version: number) => Promise<void>;
  readonly log: Log;
}

/** Retries start quickly, because a leader is known before its address is, and leads before it accepts relays. */
const MIN_RETRY_MS = 100;
/** The back-off stays well below the time for which the dispatcher keeps sessions without a leader. */
const MAX_RETRY_MS = 1000;
/** The retry delay for a Docker leader, which does not implement the relay. It is long because only another leader helps. */
const UNIMPLEMENTED_RETRY_MS = 60_000;

const NO_RELAY = unavailable(
  "the node has to reconnect, because the new leader runs Docker; the node does so by itself",
);

interface Connection {
  /** The registrar, or the client that is connected to the other manager. */
  readonly to: object | undefined;
  close(): void;
}

const DISCONNECTED: Connection = { to: undefined, close: () => {} };

export class LeaderConnector {
  readonly #options: LeaderConnectorOptions;
  #connection: Connection = DISCONNECTED;
  #pauseMs = MIN_RETRY_MS;
  #cancelRetry: () => void = () => {};
  /** The client of the last leader that was reported to have no relay. */
  #withoutRelay: object | undefined;
  #stopped = false;

  constructor(options: LeaderConnectorOptions) {
    this.#options = options;
  }

  /** Follows the current leader; it must be called whenever leadership may have changed. */
  resync(): void {
    if (this.#stopped) return;
    const registrar = this.#options.registrar();
    const target = registrar ? undefined : this.#options.target();
    const to = registrar ?? target?.client;
    if (to !== undefined && to === this.#connection.to) return;
    this.#disconnect();
    if (registrar) this.#connectLocally(registrar);
    else if (target) this.#connectByRelay(target);
    else this.#scheduleRetry(this.#nextPauseMs());
  }

  stop(): void {
    this.#stopped = true;
    this.#disconnect();
  }

  #disconnect(): void {
    this.#cancelRetry();
    const connection = this.#connection;
    this.#connection = DISCONNECTED;
    connection.close();
    this.#options.dispatcher.follow(undefined);
  }

  #connectLocally(registrar: Registrar): void {
    const { dispatcher, managerNodeId } = this.#options;
    const link = registrar.open(managerNodeId, (nodeIds) => dispatcher.superseded(nodeIds));
    this.#connection = { to: registrar, close: () => registrar.close(link) };
    dispatcher.follow(link);
  }

  #connectByRelay({ client }: ProxyTarget): void {
    const { dispatcher, clock, whenApplied, log } = this.#options;
    const relay: RelayClient = new RelayClient({
      client,
      clock,
      whenApplied,
      ready: () => {
        this.#pauseMs = MIN_RETRY_MS;
        dispatcher.follow(relay);
      },
      superseded: (nodeIds) => dispatcher.superseded(nodeIds),
      lost: (reason, isUnknown) => {
        this.#disconnect();
        if (isUnknown) dispatcher.withdraw(NO_RELAY);
        if (isUnknown && client !== this.#withoutRelay) {
          this.#withoutRelay = client;
          log(
            `dispatcher: the leader did not accept a relay of this manager's node sessions (${reason}); each request of a node is forwarded to the leader instead; no action is needed`,
          );
        }
        this.#scheduleRetry(isUnknown ? UNIMPLEMENTED_RETRY_MS : this.#nextPauseMs());
      },
    });
    this.#connection = { to: client, close: () => relay.close() };
  }

  #scheduleRetry(pauseMs: number): void {
    if (!this.#stopped) this.#cancelRetry = this.#options.clock.after(pauseMs, () => this.resync());
  }

  #nextPauseMs(): number {
    const pauseMs = this.#pauseMs;
    this.#pauseMs = Math.min(pauseMs * 2, MAX_RETRY_MS);
    return pauseMs;
  }
}
