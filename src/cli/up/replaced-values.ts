/** The stage of `tsctl up` that refuses to bring back replaced values, and names the values that change. */

import { statSync } from "node:fs";
import { hostname } from "node:os";
import { relative } from "node:path";
import {
  type CompareValuesResponse,
  ProjectValue_Kind as Kind,
  type ProjectValue,
  type ReplacedValue,
  ReplacedValuesService,
} from "../../api/generated/tswarm/v1/replaced_values.js";
import { timestampMs } from "../../api/time.js";
import { OWN_LEVEL } from "../../model/nodes/levels.js";
import { isArchiveSecret } from "../../model/stacks/project-files.js";
import { firstFew } from "../../model/text/format.js";
import { readWorkload } from "../../model/workload.js";
import { type Connection, hasStatus, unlessStatus } from "../../operations/connection.js";
import { Status } from "../../operations/rpc-status.js";
import { nameOf, readLiveObjects } from "../../rollout/plan/live-stack.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import { shortDigest } from "../../rollout/plan/service-values.js";
import type { Stack } from "../../rollout/stack.js";
import { unsetChanges, unsetUses } from "../../stacks/deploy/unset-variables.js";
import { type ValueSource, ValueSources, valuesOfStack } from "../../stacks/deploy/value-sources.js";
import { loadWith } from "../../stacks/deploy/variable-uses.js";
import { type Checkout, openCheckout } from "../../stacks/project/checkout.js";
import { DetailedError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import type { ComposeProject } from "./project.js";

const FLAG = "--allow-replaced-values";
/** The first line of a refusal has no more names than these. */
const MAX_NAMED = 3;
const UNCHECKED =
  "cannot check whether your local secrets and variables are outdated, because the leader runs Docker; " +
  "your values may overwrite newer values that somebody else has deployed";

export interface GuardedStack {
  /** As the files have it. */
  readonly loaded: Stack;
  /** As it will be deployed. */
  readonly stack: Stack;
  /** The service of `tsctl run`, which is not deployed. */
  readonly oneOff: string | undefined;
}

export class ValueGuard {
  readonly #given: Invocation;
  readonly #connection: Connection;
  readonly #project: ComposeProject;
  readonly #loaded: Stack;
  readonly #stack: Stack;
  readonly #sources: ValueSources;
  readonly #values: readonly ProjectValue[];
  readonly #checkout: string;
  /** The variables that differ from the last `up`'s, and whether a service changes with each. */
  #changed: ReadonlyMap<string, boolean> = new Map();
  /** A leader that runs Docker keeps no history of values. */
  #isUnchecked = false;

  constructor(given: Invocation, connection: Connection, project: ComposeProject, guarded: GuardedStack) {
    const { loaded, stack, oneOff } = guarded;
    const checkout = openCheckout(project.projectDirectory, given.terminal.env);
    this.#given = given;
    this.#connection = connection;
    this.#project = project;
    this.#loaded = loaded;
    this.#stack = { ...stack, services: stack.services.filter(({ name, isKept }) => !isKept && name !== oneOff) };
    this.#sources = new ValueSources(project, loaded, checkout);
    this.#values = this.#stack.services.length > 0 ? [...this.#sources.variables, ...valuesOfStack(this.#stack)] : [];
    this.#checkout = checkoutId(checkout);
  }

  /** Changes nothing. @throws ClientError */
  async check(): Promise<void> {
    const { replaced = [], changedVariables = [] } = (await this.#compare()) ?? {};
    this.#changed = await this.#effectsOf(changedVariables);
    if (new FlagReader(this.#given.flags).isSet(FLAG)) return;
    const found = replaced.flatMap((one) => {
      const value = this.#values[one.index]!;
      if (value.kind === Kind.VARIABLE && !this.#changed.get(value.name)) return [];
      return this.#sources.untrackedOf(value, one.unchangedVariables).map((source) => ({ ...source, ...one }));
    });
    if (found.length > 0) throw refusal(found, this.#project.directory);
  }

  /**
   * Checks again, since a build may have taken minutes, and tells the leader whose values follow. @throws ClientError
   */
  async announce(): Promise<void> {
    await this.check();
    const isWhole = this.#stack.services.length === this.#loaded.services.length;
    // The new value of a variable has replaced nothing while its services are left out.
    const values = this.#values.filter(
      ({ kind, name }) => kind !== Kind.VARIABLE || isWhole || this.#changed.get(name) !== false,
    );
    if (values.length === 0) return;
    const request = { project: this.#stack.name, checkout: this.#checkout, values };
    await ifGuarded(this.#connection.call(ReplacedValuesService.announceValues, request));
  }

  /** Names the secrets and variables that change, and warns if they could not be checked. */
  show(plan: StackPlan): void {
    const { terminal, flags } = this.#given;
    if (this.#isUnchecked && this.#mayBringBack(plan)) printWarnings(terminal, [UNCHECKED]);
    if (flags.quiet) return;
    const ofFiles = [...this.#changed].flatMap(([name, hasEffect]) => (hasEffect ? name : []));
    const lists = { secrets: changedSecrets(plan), variables: [...ofFiles, ...changedEnvironment(plan)] };
    for (const [kind, names] of Object.entries(lists)) {
      if (names.length === 0) continue;
      terminal.writeError(`${kind} that change: ${visible([...new Set(names)].sort().join(", "))}\n`);
    }
  }

  async #compare(): Promise<CompareValuesResponse | undefined> {
    if (this.#values.length === 0) return undefined;
    const request = {
      project: this.#stack.name,
      checkout: this.#checkout,
      values: [...this.#values],
      clientLevel: OWN_LEVEL,
    };
    const comparison = this.#connection.call(ReplacedValuesService.compareValues, request).catch((error: unknown) => {
      this.#isUnchecked ||= hasStatus(error, Status.UNIMPLEMENTED);
      throw error;
    });
    return ifGuarded(comparison);
  }

  #mayBringBack(plan: StackPlan): boolean {
    if (new FlagReader(this.#given.flags).isSet(FLAG)) return false;
    const changes = plan.services.some(({ action }) => action === "update") || changedSecrets(plan).length > 0;
    return changes && this.#values.some((value) => this.#sources.untrackedOf(value, []).length > 0);
  }

  async #effectsOf(variables: readonly string[]): Promise<ReadonlyMap<string, boolean>> {
    if (variables.length === 0) return new Map();
    const live = await readLiveObjects(this.#connection, this.#stack);
    const load = (name: string, value: string): Stack => loadWith(this.#project, [name], value);
    const added = this.#stack.services.map(nameOf).filter((name) => !live.services.some((one) => nameOf(one) === name));
    const changes = [
      ...unsetChanges(this.#stack, live, variables, load, this.#loaded),
      ...unsetUses(this.#loaded, added, variables, load),
    ];
    return new Map(variables.map((name) => [name, changes.some(({ variable }) => variable === name)]));
  }
}

/**
 * Refuses to store the values of a file that another checkout has replaced, since any clone would then deploy them.
 * @throws ClientError
 */
export async function refuseReplacedImport(
  { flags, terminal }: Invocation,
  connection: Connection,
  file: { readonly project: string; readonly path: string; readonly values: Readonly<Record<string, string>> },
  projectDirectory: string,
): Promise<void> {
  if (new FlagReader(flags).isSet(FLAG)) return;
  const { project, path } = file;
  // With `env_file: .env`, the managers know a variable only as an entry of some service's environment.
  const values = Object.entries(file.values).flatMap(([name, value]): readonly ProjectValue[] => [
    { kind: Kind.VARIABLE, name, service: "", digest: shortDigest(value) },
    { kind: Kind.ENVIRONMENT, name, service: "", digest: shortDigest(`${name}=${value}`) },
  ]);
  const checkout = checkoutId(openCheckout(projectDirectory, terminal.env));
  const comparison = connection.call(ReplacedValuesService.compareValues, {
    project,
    checkout,
    values,
    clientLevel: OWN_LEVEL,
  });
  const { replaced = [] } = (await ifGuarded(comparison)) ?? {};
  const found = replaced.map((one) => ({ ...one, kind: "variable" as const, name: values[one.index]!.name, path }));
  if (found.length > 0) throw refusal(found, ".");
}

/** A new clone at the same path is another checkout, and so is that of a machine with the same name. */
function checkoutId({ directory }: Checkout): string {
  const inode = statSync(directory, { throwIfNoEntry: false })?.ino;
  return shortDigest(JSON.stringify([hostname(), directory, inode]));
}

/** A leader that runs Docker keeps no history, and a client without full access can change no value. */
function ifGuarded<Response>(call: Promise<Response>): Promise<Response | undefined> {
  return unlessStatus(Status.PERMISSION_DENIED, unlessStatus(Status.UNIMPLEMENTED, call));
}

function changedEnvironment({ services }: StackPlan): readonly string[] {
  return services.flatMap(({ changes }) => changes.flatMap(({ field }) => /^env (.*)/s.exec(field)?.[1] ?? []));
}

/** A secret that returns to an earlier content is not created again. */
function changedSecrets({ payloads, services }: StackPlan): readonly string[] {
  const uses = (spec: Stack["services"][number]["spec"] | undefined, name: string): boolean =>
    readWorkload(spec?.task).settings.secrets.some(({ secretName }) => secretName === name);
  return payloads.flatMap(({ kind, name, fileName, action, earlier }) => {
    if (kind !== "secret" || isArchiveSecret({ kind, name })) return [];
    const isGained = services.some(({ live, wanted }) => live && uses(wanted.spec, fileName) && !uses(live.spec, name));
    return isGained || (action === "create" && earlier.length > 0) ? fileName : [];
  });
}

function refusal(all: readonly (ValueSource & ReplacedValue)[], directory: string): DetailedError {
  const found = [...new Map(all.map((one) => [`${one.kind} ${one.name} ${one.path}`, one])).values()];
  // The name of a secret may be an ordinary word, such as "key".
  const named = ({ kind, name }: ValueSource): string =>
    kind === "variable" ? `${kind} ${name}` : `${kind} "${name}"`;
  const names = firstFew([...new Set(found.map(named))], MAX_NAMED);
  const details = found.map((one) => {
    const { path, author, time } = one;
    const when = new Date(timestampMs(time)).toISOString().slice(0, 16).replace("T", " ");
    return `The ${named(one)} in ${relative(directory, path)} has an old value, which was replaced in the cluster${author && ` by ${author}`} at ${when} UTC.`;
  });
  const what = found.length > 1 ? "values" : "value";
  return new DetailedError(
    `nothing was changed: this checkout has ${found.length > 1 ? "" : "an "}outdated ${what} of ${names}`,
    [
      ...details,
      `Put the new ${what} into this checkout, and run the command again.`,
      `If you mean to bring back the old ${what}, add ${FLAG}.`,
    ],
  );
}
