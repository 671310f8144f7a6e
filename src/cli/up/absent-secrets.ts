/** Lets a secret whose file is absent, as in a fresh clone, keep the content that it was deployed with. */

import type { Secret, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { SecretSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Connection } from "../../operations/connection.js";
import { releasesIfAny } from "../../operations/history/releases.js";
import { listSecrets } from "../../operations/objects.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { payloadsInUse, routeSecrets, versionsOf } from "../../rollout/plan/payload-versions.js";
import type { Stack } from "../../rollout/stack.js";
import { UsageError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { printNotes } from "../render/notes.js";

/**
 * A specification without data matches each version of its secret, and the plan takes the one that is in use.
 * @param services the stack's
 * @throws ClientError if a service needs a secret that is not deployed
 */
export async function withAbsentSecrets(
  connection: Connection,
  stack: Stack,
  services: readonly Service[],
): Promise<Stack> {
  const { absentSecrets } = stack;
  if (!absentSecrets) return stack;
  const all = await listSecrets(connection);
  const inUse = payloadsInUse(services.map(({ spec }) => spec));
  const { releases } = await releasesIfAny(connection, stack.name);
  const atDown = releases.findLast(({ down }) => down)?.down?.secretIds ?? [];
  const ofRoutes = stack.services.flatMap(({ spec }) => routeSecrets(stack.name, spec));
  const deployedVersion = (spec: SecretSpec): Secret | undefined => {
    const versions = versionsOf(spec, all, stack.name);
    // Of several versions that nothing uses, the newest may be that of a release which was taken back.
    if (versions.length === 1 || ofRoutes.includes(nameOf({ spec }))) return versions.at(-1);
    return versions.findLast(({ id }) => inUse.has(id)) ?? versions.findLast(({ id }) => atDown.includes(id));
  };
  const keptIds = new Map<string, string | undefined>();
  const secrets = stack.secrets.flatMap((spec): SecretSpec | [] => {
    const absent = absentSecrets.find(({ name }) => name === nameOf({ spec }));
    if (!absent) return spec;
    const { id, spec: deployed } = deployedVersion(spec) ?? {};
    if (id !== undefined && !inUse.has(id)) keptIds.set(absent.name, id);
    // An empty file is deployed as a template. Any other change of the driver needs the content.
    const { templating = deployed?.templating } = spec;
    if (deployed && !deployed.driver && templating?.name === deployed.templating?.name) return { ...spec, templating };
    if (absent.refusal !== undefined) throw new UsageError(absent.refusal);
    return [];
  });
  return { ...stack, secrets, absentSecrets: absentSecrets.map((one) => ({ ...one, keptId: keptIds.get(one.name) })) };
}

/** @param stack as it will be deployed */
export function showAbsentSecrets({ terminal }: Invocation, { absentSecrets = [], secrets }: Stack): void {
  for (const { key, name, path } of absentSecrets) {
    if (!secrets.some((spec) => nameOf({ spec }) === name)) continue;
    const line = `secret ${key} keeps the content that is already in the cluster, because its file ${path} does not exist here`;
    printNotes(terminal, [line]);
  }
}
