/** Takes the states that other nodes send, as far as their owners have signed them. */
import { EndpointStates, type SignedStates, type StatesReceipt } from "../../../api/generated/tswarm/v1/gossip.js";
import type { Log } from "../../../log/log.js";
import { AttemptLimiter } from "../../../security/attempt-limiter.js";
import type { TlsIdentity } from "../../../security/tls/tls-identity.js";
import type { Endpoint } from "../../cluster-view.js";
import { verifyStates } from "./signatures.js";
import { StateAmendments } from "./state-amendments.js";

export interface StateReceiverOptions {
  readonly nodeId: string;
  readonly identity: Pick<TlsIdentity, "current" | "subject">;
  /** Returns the relay's rows. */
  readonly rows: () => ReadonlyMap<string, Endpoint>;
  /** Called when the amendments of a node's rows have changed. */
  readonly onChange: (nodeId: string) => void;
  /** Returns the time in milliseconds since 1970. */
  readonly now: () => number;
  /** Returns the milliseconds of a monotonic clock. */
  readonly steady: () => number;
  readonly log: Log;
}

/** An address that sends a wrong signature is not heard for a while, because verifying takes time. */
const PENALTY = { burst: 1, refillMs: 10_000, addresses: 1024 };

export class StateReceiver {
  readonly amendments = new StateAmendments();
  readonly #options: StateReceiverOptions;
  readonly #penalties: AttemptLimiter;

  constructor(options: StateReceiverOptions) {
    this.#options = options;
    this.#penalties = new AttemptLimiter(PENALTY, options.steady);
  }

  /** Takes a message. @returns the receipt; undefined when the message is refused */
  receive(signed: SignedStates, from: string): StatesReceipt | undefined {
    const { nodeId, identity, rows, onChange, now, log } = this.#options;
    const rootPem = identity.current?.rootPem;
    // The limiter would take all nodes of one IPv6 network for one client.
    const sender = `node at ${from}`;
    if (rootPem === undefined || this.#penalties.isBarred(sender)) return undefined;
    let states: EndpointStates;
    try {
      states = EndpointStates.decode(signed.states);
      if (states.nodeId === nodeId) return undefined;
      const changes = this.amendments.changesBy(states, rows().values());
      if (changes.length > 0) {
        const clusterId = identity.subject?.organization;
        verifyStates(signed, { nodeId: states.nodeId, clusterId, rootPem, nowMs: now() });
        this.amendments.add(changes);
        onChange(states.nodeId);
      }
    } catch (error) {
      log(
        `ignored the task states that ${from} sent by gossip: ${(error as Error).message}; this node still gets task states from the managers`,
        "warning",
      );
      this.#penalties.note(sender);
      return undefined;
    }
    return { nodeId, networkId: states.networkId, revision: states.revision, sequence: states.sequence };
  }
}
