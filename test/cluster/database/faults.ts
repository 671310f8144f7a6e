/** Causes faults on the hosts of a fabric, and repairs them. */
import type { Postgres } from "../../../scripts/database/postgres.js";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { killIfThere } from "../../../scripts/fabric/host-processes.js";
import type { FaultKind } from "./sequence.js";

export type Repair = () => void | Promise<void>;

/** The faults after which the managers no longer hear the host's agent. */
export const SILENCING: readonly FaultKind[] = [
  ...(["kill agent", "freeze agent", "partition", "drop outgoing", "drop incoming", "power loss"] as const),
];

export interface FaultPlace {
  readonly cluster: Cluster;
  readonly host: string;
  readonly hasEngine: boolean;
  readonly database: Pick<Postgres, "servers">;
}

export async function causeFault(kind: FaultKind, { cluster, host, hasEngine, database }: FaultPlace): Promise<Repair> {
  const others = cluster.hosts.map(({ name }) => name).filter((name) => name !== host);
  const restartEngine = () => cluster.engines.of(host).restart();
  switch (kind) {
    case "kill agent":
      await cluster.stopDaemon(host, "SIGKILL");
      return () => cluster.startDaemon(host);
    case "freeze agent":
      return freeze(cluster.pid(host));
    case "kill manager":
      cluster.killManager(host);
      // Its daemon starts it again.
      return () => {};
    case "freeze manager":
      cluster.pauseManager(host);
      return () => void cluster.continueManager(host);
    case "kill database":
      signalAll(database.servers, "SIGKILL");
      return () => {};
    case "freeze database":
      signalAll(database.servers, "SIGSTOP");
      return () => signalAll(database.servers, "SIGCONT");
    case "partition":
      cluster.cut(host);
      return () => cluster.heal(host);
    case "drop outgoing":
      for (const other of others) cluster.drop(host, other);
      return () => cluster.dropNothing();
    case "drop incoming":
      for (const other of others) cluster.drop(other, host);
      return () => cluster.dropNothing();
    case "power loss":
      await cluster.powerOff(host);
      return async () => {
        cluster.heal(host);
        // As at a boot, the agent does not wait for the engine.
        await Promise.all([hasEngine && restartEngine(), cluster.startDaemon(host)]);
      };
    case "kill engine":
      await cluster.engines.of(host).kill();
      return restartEngine;
    case "freeze engine":
      return freeze(cluster.engines.of(host).pid);
    case "stop engine":
      await cluster.engines.of(host).stop();
      return restartEngine;
  }
}

function freeze(pid: number): Repair {
  process.kill(pid, "SIGSTOP");
  return () => void process.kill(pid, "SIGCONT");
}

function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) killIfThere(pid, signal);
}
