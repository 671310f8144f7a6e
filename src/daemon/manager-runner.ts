/** What the two manager runners, child process and systemd unit, have in common: their interface and the manager's command line. */
import type { ManagerStart } from "./start-plan.js";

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
