/** The heartbeat period says how often nodes must send heartbeats, according to the cluster's settings. */
import { durationMs } from "../../api/time.js";
import type { StoreReader } from "../../store/reader.js";
import type { HeartbeatSettings } from "./node-sessions.js";

/** SwarmKit's default heartbeat period. */
const DEFAULT_PERIOD_MS = 5000;
/** A node is down after this many heartbeat periods of silence, as in SwarmKit. */
const GRACE_FACTOR = 3;
/** After a leader change, nodes have this many heartbeat periods to reconnect: twice the usual grace, as in SwarmKit. */
export const TAKEOVER_FACTOR = 6;

/** Caches the heartbeat settings of the cluster object. */
export class HeartbeatPeriod {
  #settings: HeartbeatSettings = { periodMs: DEFAULT_PERIOD_MS, graceFactor: GRACE_FACTOR };

  get settings(): HeartbeatSettings {
    return this.#settings;
  }

  /** Reads the settings again; it must be called whenever the cluster object has changed. */
  look(read: StoreReader): void {
    const [cluster] = read.all("cluster");
    const periodMs = durationMs(cluster?.spec?.dispatcher?.heartbeatPeriod, DEFAULT_PERIOD_MS);
    if (periodMs !== this.#settings.periodMs) this.#settings = { periodMs, graceFactor: GRACE_FACTOR };
  }
}
