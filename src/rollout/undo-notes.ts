/** Names what an undo brings back that its user may have meant to retire, such as a leaked key. The module is pure. */
import type { ServiceSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import type { StackChange } from "../api/generated/tswarm/v1/deployments.js";
import { isArchiveSecret } from "../model/stacks/project-files.js";
import { readWorkload } from "../model/workload.js";
import { routeSecrets } from "./plan/payload-versions.js";

/** Completes "the rollback …", with names but no value. It is empty if no secret and no variable goes back. */
export function returningValues(present: ServiceSpec, earlier: ServiceSpec): readonly string[] {
  const [now, then] = [present, earlier].map(({ task }) => readWorkload(task).settings);
  const differing = [...now!.env, ...then!.env].filter((one) => !now!.env.includes(one) || !then!.env.includes(one));
  const variables = new Set(differing.map((one) => one.split("=")[0]!));
  const secrets = then!.secrets
    .filter(({ secretId }) => !now!.secrets.some((one) => one.secretId === secretId))
    .map(({ secretName }) => secretName)
    .filter((secret) => !isArchiveSecret({ kind: "secret", name: secret }));
  const added = new Set([...variables].filter((one) => !then!.env.some((entry) => entry.split("=")[0] === one)));
  const earlierOnes = new Set([...variables].filter((one) => !added.has(one)));
  const values = earlierOnes.size > 1 ? "values" : "value";
  return [
    ...listed("secret", new Set(secrets)).map((text) => `also restores the earlier ${text}`),
    ...listed("environment variable", earlierOnes).map((text) => `also restores the earlier ${values} of the ${text}`),
    ...listed("environment variable", added).map((text) => `removes the newly added ${text}`),
  ];
}

/** Says each result of {@link returningValues} once, for all services that it applies to. */
export function valueNotes(values: readonly { readonly name: string; readonly text: string }[]): readonly string[] {
  return [...Map.groupBy(values, ({ text }) => text)].map(
    ([text, alike]) => `in ${servicesText(alike.map(({ name }) => name))}, the rollback ${text}`,
  );
}

export function servicesText(names: readonly string[]): string {
  return listed("service", new Set(names)).join();
}

/** Whether a route uses this secret. It takes the newest version, so a removal would bring an old password back. */
export function isRouteSecret({ kind, name }: StackChange, stack: string, specs: readonly ServiceSpec[]): boolean {
  const named = kind === "secret" ? specs.flatMap((spec) => routeSecrets(stack, spec)) : [];
  return named.some((one) => [name, name.replace(/\.\d+$/, "")].includes(one));
}

function listed(noun: string, names: ReadonlySet<string>): readonly string[] {
  return names.size > 0 ? [`${noun}${names.size > 1 ? "s" : ""} ${[...names].sort().join(", ")}`] : [];
}
