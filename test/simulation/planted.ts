/** Hooks for planting bugs in a member's components, to show that the simulation detects them. */
import type { StateMachine } from "../../src/raft/node/raft.js";
import type { LogStorage } from "../../src/raft/storage/log-storage.js";
import type { TransportFactory } from "../../src/raft/transport/transport.js";
import type { Proposal } from "../../src/store/proposer.js";

/** Each hook wraps a correct component and returns one that violates an invariant. */
export interface PlantedBugs {
  readonly storage?: (sound: LogStorage) => LogStorage;
  readonly machine?: (sound: StateMachine<Proposal>) => StateMachine<Proposal>;
  readonly transport?: (sound: TransportFactory) => TransportFactory;
  /** Wraps the barrier that makes reads linearizable. */
  readonly readBarrier?: (sound: () => Promise<void>) => Promise<void>;
}

export const NO_BUGS: PlantedBugs = {};
