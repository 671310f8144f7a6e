/** Reaches the cluster with the rights that this host has as a manager of either kind. It changes nothing. */
import { LocalNodeState } from "../api/generated/tswarm/v1/node.js";
import { openConnection } from "../client/open-connection.js";
import type { Connection } from "../operations/connection.js";
import { ClientError } from "../operations/failure.js";
import { readDockerIdentity } from "./docker-state/identity.js";
import { ownManagerRoute } from "./host-nat.js";
import { ManagerPool, tlsOf } from "./manager-pool.js";
import { askEngine, isManager, knownManagers, swarmFolderOf, type ThisHost } from "./this-host.js";

const CALL_TIMEOUT_MS = 30_000;

/**
 * The caller closes the connection.
 * @returns undefined on a host that is no manager
 * @throws ClientError when its manager is locked, or no manager answers
 */
export async function connectAsManager(host: ThisHost): Promise<Connection | undefined> {
  checkUnlocked(host);
  if (!isManager(host)) return undefined;
  if (host.side === "tswarm") {
    return openConnection({ kind: "unix", path: host.daemon!.controlSocket }, { timeoutMs: CALL_TIMEOUT_MS });
  }
  const identity = readDockerIdentity(swarmFolderOf(host), await dockerUnlockKey(host));
  const pool = new ManagerPool(knownManagers(host), tlsOf(identity), ownManagerRoute(host));
  return pool
    .withAny(() => pool.leader())
    .catch((error: unknown) => {
      pool.close();
      throw error;
    });
}

/** @throws ClientError when the host's manager waits for the unlock key */
export function checkUnlocked({ engineInfo, daemon }: ThisHost): void {
  if (engineInfo.Swarm.LocalNodeState === "locked") {
    throw new ClientError('Docker\'s manager on this host is locked; to unlock the manager, run "docker swarm unlock"');
  }
  if (daemon?.state === LocalNodeState.NODE_LOCKED) {
    throw new ClientError('the manager on this host is locked; to unlock the manager, run "tsctl unlock"');
  }
}

/** Asks Docker's manager on this host for the unlock key. @returns undefined without autolock */
export async function dockerUnlockKey({ engine }: ThisHost): Promise<string | undefined> {
  return (await askEngine<{ readonly UnlockKey: string }>(engine, "/swarm/unlockkey")).UnlockKey || undefined;
}
