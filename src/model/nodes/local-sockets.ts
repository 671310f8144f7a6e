/** The unix sockets of a node, and which program listens on each. All paths follow from that of the manager's control socket. */
import { basename, dirname, join } from "node:path";

/** The folder for files that must not outlive a reboot. It belongs to root. */
export const RUNTIME_FOLDER = "/run/tswarm";
/** The folder in the runtime folder that the manager's user may write to; it may write nowhere else there. */
const MANAGER_FOLDER = "manager";
const NODE_SOCKET = "tswarmd.sock";
const SUPPORT_SOCKET = "agent.sock";
const INFO_SOCKET = "info.sock";
const DOCKER_SOCKET = "docker.sock";

export const DEFAULT_CONTROL_SOCKET = join(RUNTIME_FOLDER, MANAGER_FOLDER, "swarmd.sock");

export interface LocalSockets {
  /** The manager listens here and serves the API for tsctl. */
  readonly control: string;
  /** The daemon listens here and serves `tswarm.v1.LocalNode` to root. */
  readonly node: string;
  /** The daemon listens here and serves the read-only part of `tswarm.v1.LocalNode` to users that may use the manager's socket. */
  readonly info: string;
  /** The daemon listens here and serves `tswarm.v1.ManagerSupport` to the manager's user. */
  readonly support: string;
  /** The daemon listens here and serves the Docker Engine API to users that may use the manager's socket. */
  readonly docker: string;
}

/**
 * Returns the paths of all sockets. A folder named "manager" belongs to the manager, and the daemon's node and info sockets are above it;
 * otherwise all sockets are side by side.
 * @param control the control socket's path
 */
export function localSockets(control: string): LocalSockets {
  const folder = dirname(control);
  const above = basename(folder) === MANAGER_FOLDER ? dirname(folder) : folder;
  return {
    control,
    node: join(above, NODE_SOCKET),
    info: join(above, INFO_SOCKET),
    support: join(folder, SUPPORT_SOCKET),
    docker: join(above, DOCKER_SOCKET),
  };
}

/** The sockets of the Docker Engine API that tasks mount. They have the owner and mode of the engine's socket, in a folder that only root may enter. */
export interface TaskSockets {
  readonly full: string;
  readonly readOnly: string;
}

export function taskSockets({ docker }: Pick<LocalSockets, "docker">): TaskSockets {
  const folder = join(dirname(docker), "task-api");
  return { full: join(folder, "full.sock"), readOnly: join(folder, "read.sock") };
}
