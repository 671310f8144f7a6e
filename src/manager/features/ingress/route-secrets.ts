/** Finds the secrets that routes and policies mean by `secret:NAME`. The module is pure. */
import type { Secret } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { type CertificateSource, secretsOfRouting, serviceRouting } from "../../../model/ingress/http-routes.js";
import { inVersionOrder, STACK_LABEL, VERSION_LABEL } from "../../../model/labels/stack-labels.js";
import { failedPrecondition } from "../../../rpc/status-error.js";
import { nameKey, type StoreReader } from "../../../store/tables.js";

/** The newest version of each secret that a deployment has replaced, by its first name, for one list of secrets. */
const NEWEST = new WeakMap<readonly Secret[], ReadonlyMap<string, Secret>>();

/** Returns a source with the full name of its secret: the stack's own, or else the one of that name. The name stays as it is when there is neither. */
export function resolvedSource(
  read: StoreReader,
  spec: ServiceSpec | undefined,
  source: CertificateSource,
): CertificateSource {
  if (source.kind !== "secret") return source;
  const secret = secretNamed(read, source.name, spec?.annotations?.labels[STACK_LABEL]);
  return { kind: "secret", name: secret?.spec?.annotations?.name ?? source.name };
}

export function secretNamed(read: StoreReader, name: string, stack: string | undefined): Secret | undefined {
  return (stack ? newestOf(read, `${stack}_${name}`) : undefined) ?? newestOf(read, name);
}

/** Lists the full names of the secrets that a service's labels name. */
export function routeSecrets(read: StoreReader, spec: ServiceSpec | undefined): readonly string[] {
  const stack = spec?.annotations?.labels[STACK_LABEL];
  return secretsOfRouting(serviceRouting(spec)).map(
    (name) => secretNamed(read, name, stack)?.spec?.annotations?.name ?? name,
  );
}

/** `tsctl stack deploy` stores a renewed certificate under another name, and leaves the label as it is. */
function newestOf(read: StoreReader, name: string): Secret | undefined {
  const secrets = read.all("secret");
  if (!NEWEST.has(secrets)) NEWEST.set(secrets, newestVersions(read, secrets));
  return NEWEST.get(secrets)!.get(nameKey(name)) ?? read.find("secret", "name", nameKey(name))[0];
}

function newestVersions(read: StoreReader, secrets: readonly Secret[]): ReadonlyMap<string, Secret> {
  const firstName = ({ spec }: Secret) => spec?.annotations?.labels[VERSION_LABEL];
  const groups = [...Map.groupBy(secrets.filter(firstName), (secret) => nameKey(firstName(secret)!))];
  return new Map(
    groups.map(([key, later]) => [key, inVersionOrder([...read.find("secret", "name", key), ...later]).at(-1)!]),
  );
}

/**
 * Refuses data for a secret that routes have replaced. `docker stack deploy` sends a password or a certificate there
 * for as long as the first version exists, and it would not take effect.
 * @throws StatusError (FAILED_PRECONDITION)
 */
export function refuseReplacedSecret(read: StoreReader, name: string): void {
  const newest = newestOf(read, name)?.spec?.annotations?.name ?? name;
  if (newest === name || !read.all("service").some(({ spec }) => routeSecrets(read, spec).includes(newest))) return;
  throw failedPrecondition(
    `cannot update secret ${name}, because the HTTPS proxy would ignore the new content; in an earlier deployment, secret ${name} was replaced by ${newest}, which routes use now; ` +
      `to change the content, deploy with tsctl instead of docker, or remove secret ${name} and deploy again`,
  );
}
