/** Decides how a daemon starts, from its flags and from what its state folder holds. Pure. */
import { type Membership, type NodeSettings, otherManagers } from "../state/membership.js";

export interface StartFlags {
  /** Whether to initialize a cluster, unless the node is in one. */
  readonly init: boolean;
  /** The managers whose cluster the node joins, unless it is in one; "HOST:PORT" each. */
  readonly joinAddresses: readonly string[];
  /** The file that holds the join token. */
  readonly joinTokenFile: string | undefined;
  readonly forceNewCluster: boolean;
  readonly settings: NodeSettings;
}

export interface StateFolder {
  readonly path: string;
  readonly membership: Membership | undefined;
  /** Whether the folder holds a manager's log. */
  readonly hasManagerLog: boolean;
}

export type StartPlan =
  /** The node waits for a request to initialize a cluster, or to join one. */
  | { readonly kind: "wait" }
  | { readonly kind: "init" }
  | { readonly kind: "join"; readonly addresses: readonly string[]; readonly tokenFile: string }
  | ResumePlan;

/** The plan for a node that is already a member and continues as such. */
export interface ResumePlan {
  readonly kind: "resume";
  readonly membership: Membership;
  /** How the manager's process is started; undefined on a worker. */
  readonly manager: ManagerStart | undefined;
  /** Whether state that the node has left from an earlier time as a manager has to be removed. */
  readonly dropsManagerState: boolean;
}

export interface ManagerStart {
  /** The managers that are asked to admit this one, "HOST:PORT" each; when empty, it continues with its log. */
  readonly join: readonly string[];
  readonly forceNewCluster: boolean;
  /** The file that describes the cluster to initialize. */
  readonly bootstrap?: string;
}

/** Thrown when the flags do not fit what the state folder holds, with a message of one line. */
export class StartRefusedError extends Error {
  override readonly name = "StartRefusedError";
}

/** Decides whether the daemon initializes, joins or resumes a cluster, or waits for a request. @throws StartRefusedError */
export function planStart(flags: StartFlags, folder: StateFolder): StartPlan {
  const { membership } = folder;
  if (flags.init && flags.joinAddresses.length > 0)
    throw new StartRefusedError("--init and --join-addr cannot be used together");
  if (flags.forceNewCluster) return forcedStart(flags, folder);
  return membership ? nextStart(flags, folder, membership) : firstStart(flags, folder);
}

/** Plans a new cluster from this manager's log, with this manager as the only one. @throws StartRefusedError */
export function forceNewCluster(membership: Membership, settings: NodeSettings): ResumePlan {
  return {
    kind: "resume",
    membership: {
      ...membership,
      role: "manager",
      isExpelled: false,
      // The other managers do not belong to the new cluster.
      joinAddresses: [],
      managers: [],
      settings: { ...membership.settings, ...settings },
    },
    manager: { join: [], forceNewCluster: true },
    dropsManagerState: false,
  };
}

function forcedStart(flags: StartFlags, { path, membership, hasManagerLog }: StateFolder): ResumePlan {
  if (flags.joinAddresses.length > 0)
    throw new StartRefusedError("--force-new-cluster and --join-addr cannot be used together");
  if (!hasManagerLog || !membership)
    throw new StartRefusedError(
      `--force-new-cluster needs a manager's state, but ${path} contains no Raft log of a manager; check --state-dir, or use --force-new-cluster on a host that was a manager and still has its state directory`,
    );
  return forceNewCluster(membership, flags.settings);
}

function firstStart({ init, joinAddresses, joinTokenFile }: StartFlags, { path, hasManagerLog }: StateFolder) {
  if (hasManagerLog)
    throw new StartRefusedError(
      `${path} contains a Raft log but no membership.json; restore that file from a backup, or empty the directory, which deletes this manager's copy of the cluster's state`,
    );
  if (init) return { kind: "init" } as const;
  if (joinAddresses.length === 0) {
    if (joinTokenFile !== undefined)
      throw new StartRefusedError("--join-token-file needs --join-addr, the address of a manager");
    return { kind: "wait" } as const;
  }
  if (joinTokenFile === undefined)
    throw new StartRefusedError("--join-addr needs --join-token-file, a file with a worker or manager join token");
  return { kind: "join", addresses: joinAddresses, tokenFile: joinTokenFile } as const;
}

function nextStart(flags: StartFlags, { path, hasManagerLog }: StateFolder, known: Membership): ResumePlan {
  if (known.role === "manager" && hasManagerLog && !fits(flags.joinAddresses, known))
    throw new StartRefusedError(
      `--join-addr: this node is already a manager (${path}), and ${flags.joinAddresses.join(", ")} is not a manager of its cluster; to stay in the current cluster, remove --join-addr; to join the other cluster, start tswarmd without --join-addr, run "tsctl leave", then restart tswarmd with --join-addr`,
    );
  const joinAddresses = flags.joinAddresses.length > 0 ? flags.joinAddresses : known.joinAddresses;
  const membership = { ...known, joinAddresses, settings: { ...known.settings, ...flags.settings } };
  if (known.role === "worker")
    return { kind: "resume", membership, manager: undefined, dropsManagerState: hasManagerLog };
  // A manager that was already admitted continues with its log; one that was interrupted asks again.
  const manager = managerStart(membership);
  return { kind: "resume", membership, manager, dropsManagerState: false };
}

/** Whether the flags name managers of the cluster that the node is in: those from its first start, or any that are known since. */
function fits(joinAddresses: readonly string[], { managers, joinAddresses: configured }: Membership): boolean {
  const known = new Set([...configured, ...managers.map(({ address }) => address)]);
  return joinAddresses.length === 0 || joinAddresses.some((address) => known.has(address));
}

/** Returns the usual start of a manager, which joins the other managers that the node knows. */
export function managerStart(membership: Membership): ManagerStart {
  return { join: otherManagers(membership), forceNewCluster: false };
}
