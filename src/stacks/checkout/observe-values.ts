/** Asks the leader which of a checkout's secrets and variables somebody else has replaced. */
import type { UntrackedValues } from "../../api/generated/tswarm/v1/releases.js";
import {
  type CompareValuesResponse,
  ProjectValue_Kind as Kind,
  type ProjectValue,
  ReplacedValuesService,
  type ValuesOfCheckout,
} from "../../api/generated/tswarm/v1/replaced_values.js";
import { OWN_LEVEL } from "../../model/nodes/levels.js";
import { valuesOf } from "../../model/updates/rollback-values.js";
import { type Connection, hasStatus } from "../../operations/connection.js";
import { Status } from "../../operations/rpc-status.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import { shortDigest } from "../../rollout/plan/service-values.js";
import type { Stack } from "../../rollout/stack.js";
import { withValue } from "../deploy/variable-uses.js";
import { type Checkout, checkoutId } from "../project/checkout.js";
import { changedBy, type OutdatedValue } from "./compare.js";
import type { CheckoutRequest } from "./former-files.js";
import { type Intent, readSettings } from "./settings.js";
import { type ValueSources, valuesOfStack } from "./value-sources.js";
import { dependentSettings } from "./variable-trials.js";

export interface ObservedValues {
  readonly outdated: readonly OutdatedValue[];
  /** The variables that differ from those of the last deployment, and that change a service. */
  readonly changedVariables: readonly string[];
  /** Whether values of untracked files could not be compared, because the leader runs Docker. */
  readonly isUnchecked: boolean;
  /** What the leader is to know before the deployment begins; undefined for nothing. */
  readonly announcement: ValuesOfCheckout | undefined;
  readonly sources?: ValueSources;
}

/** They are stored in the release, whose size is limited. */
const MAX_UNTRACKED = 1000;

export const NO_VALUES: ObservedValues = {
  outdated: [],
  changedVariables: [],
  isUnchecked: false,
  announcement: undefined,
};

/** @param stack the services that are deployed @param hasAll whether those are all that the files have */
export async function observeValues(
  connection: Connection,
  given: CheckoutRequest,
  checkout: Checkout,
  { sources, stack, intent, hasAll }: { sources: ValueSources; stack: Stack; intent: Intent; hasAll: boolean },
): Promise<ObservedValues> {
  const values = stack.services.length > 0 ? [...sources.variables, ...valuesOfStack(stack)] : [];
  if (values.length === 0) return NO_VALUES;
  const question = valuesOfCheckout(stack.name, checkout, values);
  const answer = await compareValues(connection, question);
  if (answer === "denied") return NO_VALUES;
  if (answer === "unknown")
    return { ...NO_VALUES, isUnchecked: values.some((one) => sources.untrackedOf(one, []).length > 0) };

  const request = { ...given, readsBuilds: false };
  const written = answer.changedVariables.length > 0 ? readSettings(request) : new Map();
  const changedVariables = answer.changedVariables.filter((name) => {
    const settings = dependentSettings(written, (value) => withValue(request, [name], value));
    return [...intent.services].some(([service, change]) => changedBy(settings, service, change).length > 0);
  });
  const outdated = answer.replaced.flatMap(({ index, unchangedVariables, author, time }) => {
    const value = values[index]!;
    if (value.kind === Kind.VARIABLE && !changedVariables.includes(value.name)) return [];
    return sources.untrackedOf(value, unchangedVariables).map((source) => ({ ...source, author, time }));
  });
  // The new value of a variable has replaced nothing while its services are left out.
  const idle = hasAll ? [] : answer.changedVariables.filter((name) => !changedVariables.includes(name));
  const announced = values.filter(({ kind, name }) => kind !== Kind.VARIABLE || !idle.includes(name));
  const announcement = announced.length > 0 ? { ...question, values: announced } : undefined;
  return { outdated, changedVariables, isUnchecked: false, announcement, sources };
}

/** Names the values from outside of the repository that a plan replaces, so that a rollback asks before it undoes that. */
export function untrackedValues(
  { sources, changedVariables }: ObservedValues,
  { services }: StackPlan,
): UntrackedValues | undefined {
  // After `down`, a new service replaces the values that it had before.
  const written = services
    .filter(({ action }) => action !== "keep")
    .toSorted((a, b) => Number(!a.live) - Number(!b.live));
  const fields = written.flatMap(({ name, live, wanted }) => {
    const had = valuesOf(live?.spec);
    return [...valuesOf(wanted.spec)]
      .filter(([field, { kind, content }]) => kind !== "secret" && had.get(field)?.content !== content)
      .filter(([field]) => sources?.isFromOutside(name, field, live ? undefined : [...changedVariables]))
      .map(([field]) => `${field} of ${name}`);
  });
  return fields.length > 0 ? { fields: fields.slice(0, MAX_UNTRACKED) } : undefined;
}

/** Lists the replaced values in a file of variables, which any clone would deploy if they were stored. */
export async function outdatedInFile(
  connection: Connection,
  checkout: Checkout,
  file: { readonly project: string; readonly path: string; readonly values: Readonly<Record<string, string>> },
): Promise<readonly OutdatedValue[]> {
  // With `env_file: .env`, the managers know a variable only as an entry of some service's environment.
  const values = Object.entries(file.values).flatMap(([name, value]): readonly ProjectValue[] => [
    { kind: Kind.VARIABLE, name, service: "", digest: shortDigest(value) },
    { kind: Kind.ENVIRONMENT, name, service: "", digest: shortDigest(`${name}=${value}`) },
  ]);
  const answer = await compareValues(connection, valuesOfCheckout(file.project, checkout, values));
  if (typeof answer === "string") return [];
  return answer.replaced.map(({ index, author, time }) => {
    return { kind: "variable", name: values[index]!.name, path: file.path, author, time };
  });
}

function valuesOfCheckout(project: string, { directory }: Checkout, values: ProjectValue[]): ValuesOfCheckout {
  return { project, checkout: checkoutId(directory), values, clientLevel: OWN_LEVEL };
}

/** A leader that runs Docker keeps no history, and a client without full access can change no value. */
async function compareValues(
  connection: Connection,
  question: ValuesOfCheckout,
): Promise<CompareValuesResponse | "unknown" | "denied"> {
  try {
    return await connection.call(ReplacedValuesService.compareValues, question);
  } catch (error) {
    if (hasStatus(error, Status.UNIMPLEMENTED)) return "unknown";
    if (hasStatus(error, Status.PERMISSION_DENIED)) return "denied";
    throw error;
  }
}
