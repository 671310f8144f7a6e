/** Describes the hosts and daemons of a cluster that cluster.ts starts. */
import type { EngineSettings } from "./engine.js";

export interface ClusterOptions {
  /** A tag that makes names unique on this machine; at most 6 characters of [a-z0-9]. */
  readonly tag: string;
  /** The names of the hosts, all of which run tasks. */
  readonly hosts: readonly string[];
  /** The names of the managers, beginning with the one that initializes the cluster. Default: the first host. */
  readonly managers?: readonly string[];
  /** Further hosts that are not members of the cluster. "client", "client2" and so on are behind a router. */
  readonly clients?: readonly string[];
  /** Puts those into the hosts' LAN too, for a test that needs IPv6 or a neighbour. */
  readonly isClientInLan?: boolean;
  readonly subnet?: string;
  /** An existing folder for the hosts' files, in place of a new temporary one. */
  readonly directory?: string;
  /** The user that managers run as. */
  readonly managerUser?: string;
  /** The daemon.json of a Docker Engine for each host, {} for the defaults. Without it, hosts have no engine. */
  readonly engines?: EngineSettings;
  /** Gives all hosts and clients mounts of their own, with a run folder in memory and no name server of the machine: see engine-host.sh. */
  readonly ownMounts?: boolean;
  /** Gives each tswarmd a session, as each dockerd has, because Linux shares the CPU among sessions. It needs `engines`, which end what is left. */
  readonly ownSessions?: boolean;
  /** Additional flags for every tswarmd. */
  readonly daemonArguments?: readonly string[];
  /** The build folder of another version of tswarm, which all hosts run until `Cluster.install`. */
  readonly build?: string;
  /** Starts every daemon in no cluster, as a new installation does. */
  readonly isFresh?: boolean;
  /** The time limit in milliseconds until all nodes are ready. */
  readonly timeoutMs?: number;
}
