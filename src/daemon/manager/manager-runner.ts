/** What the two manager runners, child process and systemd unit, have in common: their interface and the manager's command line. */

import type { LocalSockets } from "../../model/nodes/local-sockets.js";
import type { ManagerStart } from "../node/start-plan.js";
import type { ElectionFlags } from "../options.js";

/** Starts the manager's program and keeps it running while this node is a manager. */
export interface ManagerRunner {
  /** Whether the manager runs or is meant to run. */
  readonly isKept: boolean;
  /**
   * Starts the manager for the first time since the daemon started, and keeps it running from then on.
   * @throws Error with the manager's own error message when it does not come up
   */
  begin(start: ManagerStart): Promise<void>;
  /** Starts the manager on a node that becomes one while it runs. Failures are retried. */
  promote(start: ManagerStart): void;
  /** Makes changed flags effective from the manager's next start on. */
  flagsChanged(): void;
  /** Stops the manager. Resolves when it has exited and will not be restarted. */
  stop(): Promise<void>;
  /** Releases the manager when this daemon exits. A manager that is not its child process keeps running. */
  release(): Promise<void>;
}

/** The settings of the manager's process that come from its node. */
export interface ManagerProcessSettings {
  readonly nodeId: string;
  /** The folder of the manager's own state. */
  readonly stateDir: string;
  readonly sockets: LocalSockets;
  /** The "ADDRESS:PORT" on which the manager listens. */
  readonly listenAddress: string;
  /** The "ADDRESS:PORT" at which other hosts reach this one. */
  readonly advertiseAddress: string;
  readonly dataPathPort: number;
  readonly heartbeatPeriodMs: number;
  readonly election: ElectionFlags;
  /** A file in the manager's folder; the manager is to run while it exists. It is used only under a service manager. */
  readonly enabledFile?: string;
}

/** Builds the command line of the manager's process. */
export function managerFlags(settings: ManagerProcessSettings, start: ManagerStart): readonly string[] {
  const { tickMs, electionTicks, heartbeatTicks } = settings.election;
  return [
    ...["--state-dir", settings.stateDir],
    ...["--node-id", settings.nodeId],
    ...["--listen-control-api", settings.sockets.control],
    ...["--support-socket", settings.sockets.support],
    ...["--listen-remote-api", settings.listenAddress],
    ...["--advertise-remote-api", settings.advertiseAddress],
    ...["--heartbeat-period-ms", String(settings.heartbeatPeriodMs)],
    ...["--data-path-port", String(settings.dataPathPort)],
    ...optional("--while-exists", settings.enabledFile),
    ...optional("--bootstrap", start.bootstrap),
    ...(start.join.length > 0 ? ["--join", start.join.join(",")] : []),
    ...(start.forceNewCluster ? ["--force-new-cluster"] : []),
    ...optional("--tick-ms", tickMs),
    ...optional("--election-ticks", electionTicks),
    ...optional("--heartbeat-ticks", heartbeatTicks),
  ];
}

function optional(flag: string, value: number | string | undefined): readonly string[] {
  return value === undefined ? [] : [flag, String(value)];
}
