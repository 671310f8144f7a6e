/** Removes objects that a stack does not need any more, after a deployment and when the whole stack is removed. */
import { ControlService } from "../api/generated/docker/swarmkit/v1/control.js";
import { isRetired } from "../model/network/replaced-networks.js";
import { isArchiveSecret } from "../model/stacks/project-files.js";
import { refusalOf } from "../model/status/sentence-facts.js";
import { type Connection, RpcError } from "../operations/connection.js";
import { releasesIfAny } from "../operations/history/releases.js";
import { listServices } from "../operations/objects.js";
import { Status } from "../operations/rpc-status.js";
import { type LiveObjects, nameOf, readLiveObjects, stackOf } from "./plan/live-stack.js";
import { type Payload, payloadsInUse, versionsOf } from "./plan/payload-versions.js";
import type { StackObject, StackPlan } from "./plan/plan.js";

/**
 * Lists the secrets, configs and networks that newer ones have replaced.
 * @param isAll whether networks, secrets and configs that are not in the file any more count, too
 */
export function obsoleteObjects(
  plan: StackPlan,
  { secrets, configs }: Pick<LiveObjects, "secrets" | "configs">,
  isAll: boolean,
): readonly StackObject[] {
  const earlier = plan.payloads.flatMap(({ kind, name, spec, fileName }) => {
    const inFile = { ...spec, annotations: { name: fileName, labels: {}, indices: [] } };
    return versionsOf<Payload>(inFile, kind === "secret" ? secrets : configs, plan.stack)
      .filter((one) => nameOf(one) !== name)
      .map((one) => ({ kind, id: one.id, name: nameOf(one) }));
  });
  return [...earlier, ...plan.orphans.filter((one) => (isAll ? one.kind !== "service" : isLeftOver(one)))];
}

/** Returns whether an object that no file names is the deployments' own, so that it goes without being asked for. */
export function isLeftOver(object: StackObject): boolean {
  return isArchiveSecret(object) || (object.kind === "network" && isRetired(object));
}

/** Leaves out what a service uses, and what a rollback of a service or of the stack would need. */
export async function withoutUsed(
  connection: Connection,
  stack: string,
  objects: readonly StackObject[],
): Promise<readonly StackObject[]> {
  if (objects.length === 0) return objects;
  const inUse = payloadsInUse(
    (await listServices(connection)).flatMap(({ spec, previousSpec }) => [spec, previousSpec]),
  );
  const unused = objects.filter(({ id }) => !inUse.has(id));
  return withoutReleased(connection, stack, unused);
}

/** Leaves out those of a stack's secrets, configs and networks that a kept release needs. */
export async function withoutReleased(
  connection: Connection,
  stack: string,
  objects: readonly StackObject[],
): Promise<readonly StackObject[]> {
  if (objects.every(({ kind }) => kind === "service")) return objects;
  const { payloadIds } = await releasesIfAny(connection, stack);
  return objects.filter(({ id }) => !payloadIds.includes(id));
}

/** Finds all objects of a stack, in the order in which they can be removed. */
export async function findStack(connection: Connection, stack: string): Promise<readonly StackObject[]> {
  const live = await readLiveObjects(connection, { name: stack, secrets: [] });
  return (["service", "secret", "config", "network"] as const).flatMap((kind) =>
    live[`${kind}s`].filter((one) => stackOf(one) === stack).map((one) => ({ kind, id: one.id, name: nameOf(one) })),
  );
}

/** Removes one object. @returns whether it is gone; false while something else uses it @throws ClientError */
export async function remove(connection: Connection, { kind, id }: StackObject): Promise<boolean> {
  try {
    if (kind === "service") await connection.call(ControlService.removeService, { serviceId: id });
    else if (kind === "secret") await connection.call(ControlService.removeSecret, { secretId: id });
    else if (kind === "config") await connection.call(ControlService.removeConfig, { configId: id });
    else await connection.call(ControlService.removeNetwork, { networkId: id, name: "" });
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    if (refusalOf(error, "in-use")) return false;
    // Another client has removed it in the meantime.
    if (error.code !== Status.NOT_FOUND) throw error;
  }
  return true;
}
