/** Reads the services, networks, secrets and configs with which a stack's files are compared. */

import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Config, Network, Secret, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { PlannerService } from "../../api/generated/tswarm/v1/planner.js";
import { compareTimes } from "../../api/time.js";
import { type Named, stackOf } from "../../model/labels/stack-labels.js";
import { FOLLOWED_NETWORKS } from "../../model/network/replaced-networks.js";
import { HIDDEN } from "../../model/secrets/hidden-values.js";
import { type Connection, hasStatus, unlessStatus } from "../../operations/connection.js";
import { listConfigs, listNetworks, listSecrets, listServices } from "../../operations/objects.js";
import { Status } from "../../operations/rpc-status.js";
import type { Stack } from "../stack.js";
import { type Payload, type PayloadSpec, versionsOf } from "./payload-versions.js";

/** The objects of the whole cluster at one moment: names are shared by all stacks, and others may use what belongs to this one. */
export interface LiveObjects {
  readonly services: readonly Service[];
  readonly networks: readonly Network[];
  readonly secrets: readonly Secret[];
  readonly configs: readonly Config[];
  /** The ids of the secrets that hold the data that the stack's files have now: the cluster never shows the data itself. */
  readonly currentSecrets: ReadonlySet<string>;
}

export function nameOf({ spec }: Named): string {
  return spec?.annotations?.name ?? "";
}

export { stackOf };

/** Reads the cluster's objects, and finds out which secrets are up to date. */
export async function readLiveObjects(
  connection: Connection,
  stack: Pick<Stack, "name" | "secrets"> & Partial<Pick<Stack, "configs">>,
): Promise<LiveObjects> {
  const [services, networks, secrets, configs] = await Promise.all([
    listServices(connection),
    listNetworks(connection),
    listSecrets(connection),
    listConfigs(connection).then((all) => withKnownData(connection, all, stack)),
  ]);
  const compared = stack.secrets.flatMap((spec) =>
    versionsOf(spec, secrets, stack.name).map(async (secret) =>
      (await hasSameData(connection, secret, spec)) ? secret.id : "",
    ),
  );
  return { services, networks, secrets, configs, currentSecrets: new Set(await Promise.all(compared)) };
}

/**
 * A client without full access gets configs without their data. This fills in the data of the stack's files where the
 * cluster has the same, and a stand-in where it has other data.
 */
export function withKnownData(
  connection: Connection,
  configs: readonly Config[],
  stack: Pick<Stack, "name"> & Partial<Pick<Stack, "configs">>,
): Promise<readonly Config[]> {
  const hidden = configs.filter(({ spec }) => spec?.data.length === 0);
  const files = new Map(
    stack.configs?.flatMap((spec) => versionsOf(spec, hidden, stack.name).map((one) => [one, spec] as const)),
  );
  const filled = async (config: Config): Promise<Config> => {
    const file = files.get(config);
    if (!file) return config;
    // COMPAT(0.7.0): as the leader, it finds only secrets.
    const isSame = (await unlessStatus(Status.NOT_FOUND, hasSameData(connection, config, file))) ?? true;
    return { ...config, spec: { ...config.spec!, data: isSame ? file.data : Buffer.from(HIDDEN) } };
  };
  return Promise.all(configs.map(filled));
}

/** The kind of record that the first of tswarm's leaders registers in a cluster, and that 0.1.0 lacks. */
const FIRST_EXTENSION = "tswarm.volume-pin";

/** Returns the test whether a service was created under Docker. One of 0.1.0 cannot be told from those. */
export function readMigrated(connection: Connection): Promise<(service: Service) => boolean> {
  return readCreatedBefore(connection, FIRST_EXTENSION);
}

/** Returns the test whether a network is from the time in which deployments ignored all its changes. */
export function readOlderNetworks(connection: Connection): Promise<(network: Network) => boolean> {
  return readCreatedBefore(connection, FOLLOWED_NETWORKS);
}

async function readCreatedBefore(
  connection: Connection,
  extensionId: string,
): Promise<(object: Service | Network) => boolean> {
  try {
    const { extension } = await connection.call(ControlService.getExtension, { extensionId });
    return ({ meta }) => compareTimes(meta?.createdAt, extension?.meta?.createdAt) < 0;
  } catch (error) {
    if (hasStatus(error, Status.NOT_FOUND)) return () => true;
    throw error;
  }
}

/** Returns whether a secret or a config has the data of a specification. */
async function hasSameData(connection: Connection, secret: Payload, spec: PayloadSpec): Promise<boolean> {
  // The data of a secret that a driver provides is not in the cluster.
  if (spec.data.length === 0) return true;
  return (await connection.call(PlannerService.compareSecret, { secretId: secret.id, data: spec.data })).equal;
}
