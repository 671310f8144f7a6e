/** The parts of the daemon that a node is created with, whichever cluster it enters. */

import type { LocalSockets } from "../api/local-sockets.js";
import type { Log } from "../api/log/log.js";
import type { ManagerUser } from "./manager-user.js";
import type { RunFlags } from "./options.js";
import type { StateDirectory } from "./state-directory.js";

/** The parts of the daemon that a node and its manager are created with, whichever cluster the node enters. */
export interface NodeContext {
  readonly state: StateDirectory;
  readonly flags: RunFlags;
  readonly sockets: LocalSockets;
  /** The user that the manager runs as; undefined for this process's own user. */
  readonly managerUser: ManagerUser | undefined;
  readonly log: Log;
  /** The log for the lines that the manager writes. */
  readonly managerLog: Log;
  /** Called when the agent cannot continue. */
  readonly onFailure: (reason: string) => void;
}
