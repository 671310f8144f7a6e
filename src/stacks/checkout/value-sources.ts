/** Finds out which of a project's values come from files that git does not track. */

import { posix } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { ProjectValue_Kind as Kind, type ProjectValue } from "../../api/generated/tswarm/v1/replaced_values.js";
import { attempt } from "../../async/attempt.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { valuesOf } from "../../model/updates/rollback-values.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { isSameValue, shortDigest, valuesOfService } from "../../rollout/plan/service-values.js";
import type { Stack } from "../../rollout/stack.js";
import { readDotenv } from "../compose/env-file.js";
import { readVariableFile } from "../compose/environment.js";
import type { Field } from "../compose/field.js";
import { loadImages } from "../compose/images-only.js";
import { StackNames } from "../compose/names.js";
import { StackFileError } from "../compose/node.js";
import { Payloads } from "../compose/payloads.js";
import { absolutePath, namedPath } from "../compose/project.js";
import { readStackFiles, type StackFiles, type StackRequest } from "../compose/request.js";
import { ComposeWarnings } from "../compose/warnings.js";
import { loadWith } from "../deploy/variable-uses.js";
import type { Checkout } from "../project/checkout.js";
import { RARE_VALUE } from "./variable-trials.js";

/** A variable or a secret, and the absolute path of the file that has its value. */
export interface ValueSource {
  readonly kind: "variable" | "secret";
  readonly name: string;
  readonly path: string;
}

export function valuesOfStack({ services, secrets }: Pick<Stack, "services" | "secrets">): readonly ProjectValue[] {
  const contents = new Map(secrets.flatMap((spec) => (spec.data.length > 0 ? [[nameOf({ spec }), spec.data]] : [])));
  return services.flatMap(({ spec }) =>
    valuesOfService(spec, (name) => (contents.has(name) ? { name, data: contents.get(name)! } : undefined)),
  );
}

export class ValueSources {
  /** The variables that the files use, wherever their values come from. */
  readonly variables: readonly ProjectValue[];
  readonly #request: StackRequest;
  readonly #loaded: Stack;
  readonly #checkout: Checkout;
  readonly #notes = new ComposeWarnings();
  readonly #files: StackFiles;
  readonly #trials = new Map<string, readonly ProjectValue[] | undefined>();
  readonly #ofImages = new Map<string, boolean>();
  readonly #triedStacks = new Map<string, Stack | undefined>();
  readonly #namesInFiles = new Map<string, Pick<ReadonlySet<string>, "has"> | undefined>();
  #paths: ReadonlyMap<string, string> | undefined;
  #values: readonly ProjectValue[] | undefined;

  /** @param loaded the stack as the files of the request have it @param used the variables that they use */
  constructor(request: StackRequest, loaded: Stack, used: Iterable<string>, checkout: Checkout) {
    this.#request = request;
    this.#loaded = loaded;
    this.#checkout = checkout;
    this.#files = readStackFiles(request, this.#notes);
    const ofSecrets = this.#entries("secrets").flatMap(([, secret]) => textOf(secret, "environment") ?? []);
    this.variables = [...new Set([...used, ...ofSecrets])].flatMap((name) => {
      const value = this.#files.variables.get(name);
      return value === undefined ? [] : { kind: Kind.VARIABLE, name, service: "", digest: shortDigest(value) };
    });
  }

  /**
   * Lists what a value is made of, as far as that is in untracked files and no image or build uses it.
   * @param unchanged the variables to leave out
   */
  untrackedOf(value: ProjectValue, unchanged: readonly string[]): readonly ValueSource[] {
    const direct = value.kind === Kind.SECRET ? this.#secretFile(value) : this.#envFile(value);
    const sources = direct ? [direct] : this.#variablesIn(value, unchanged);
    return sources.filter(
      ({ kind, name, path }) => this.#isUntracked(path) && (kind === "secret" || !this.#isOfImages(name)),
    );
  }

  /**
   * Whether a value comes from outside of the repository: from an untracked file, the shell or the cluster's variables.
   * What an image or a build uses does not count.
   * @param field as {@link valuesOf} names it
   * @param variables the only ones to try
   */
  isFromOutside(service: string, field: string, variables = this.variables.map(({ name }) => name)): boolean {
    const valueIn = (stack: Stack) => valuesOf(stack.services.find((one) => nameOf(one) === service)?.spec).get(field);
    const value = valueIn(this.#loaded);
    if (!value) return false;
    const entry = { kind: Kind.ENVIRONMENT, name: value.name, service, digest: "" };
    if (value.kind === "variable" && this.#envFile(entry)) return true;
    this.#paths ??= this.#readPaths();
    return variables.some((name) => {
      const path = this.#paths!.get(name);
      const text = this.#files.variables.get(name) ?? "";
      // A trial reads all files again.
      const mayBeUsed = [text, JSON.stringify(text).slice(1, -1)].some((one) => value.content.includes(one));
      if (!mayBeUsed || (path !== undefined && !this.#isUntracked(path))) return false;
      const tried = this.#loadWithOther(name);
      return tried !== undefined && valueIn(tried)?.content !== value.content && !this.#isOfImages(name);
    });
  }

  #loadWithOther(variable: string): Stack | undefined {
    const load = (text: string) => attempt(() => loadWith(this.#request, [variable], text), StackFileError);
    return getOrAdd(
      this.#triedStacks,
      variable,
      () => load(RARE_VALUE) ?? load(`/${RARE_VALUE}`) ?? load(`${RARE_VALUE}s`),
    );
  }

  #entries(section: string): readonly (readonly [string, Field])[] {
    return (this.#files.root.get(section)?.entries() ?? []).filter(([, field]) => field.isMapping);
  }

  #isUntracked(path: string): boolean {
    const real = this.#checkout.real(path);
    return !this.#checkout.tracked(posix.dirname(real))?.(real);
  }

  #secretFile({ name }: ProjectValue): ValueSource | undefined {
    const names = new StackNames(this.#loaded.name, this.#request.meaning);
    const payloads = new Payloads("secret", this.#files.root.get("secrets"), names, this.#notes);
    const nameIn = (key: string, secret: Field) => attempt(() => payloads.nameOfUsed(key, secret), StackFileError);
    const [key, secret] = this.#entries("secrets").find((entry) => nameIn(...entry) === name) ?? [];
    const file = secret?.get("file");
    return file && { kind: "secret", name: key!, path: namedPath(file.text(), file) };
  }

  #envFile({ kind, name, service: fullName }: ProjectValue): ValueSource | undefined {
    const key = this.#loaded.services.find((one) => nameOf(one) === fullName)?.name;
    const service = this.#entries("services").find(([one]) => one === key)?.[1];
    if (kind !== Kind.ENVIRONMENT || !service || new Map(service.get("environment")?.pairs()).has(name))
      return undefined;
    const { reader } = this.#files;
    const pathOf = (file: Field): Field => (file.isMapping ? file.get("path")! : file);
    const namesIn = (file: Field) =>
      getOrAdd(this.#namesInFiles, namedPath(pathOf(file).text(), pathOf(file)), () =>
        attempt(() => readVariableFile(file, reader, this.#notes), StackFileError),
      );
    const defines = (file: Field): boolean =>
      reader.readNamedOptional(pathOf(file)) !== undefined &&
      // Without the service's other variables, the file may be unreadable.
      (namesIn(file)?.has(name) ?? true);
    const file = service.get("env_file")?.list("orOne").findLast(defines);
    const path = file && pathOf(file);
    const source = path && ({ kind: "variable", name, path: namedPath(path.text(), path) } as const);
    // A tracked file may still use the variables of `.env`.
    return source && this.#isUntracked(source.path) ? source : undefined;
  }

  #variablesIn(value: ProjectValue, unchanged: readonly string[]): readonly ValueSource[] {
    this.#paths ??= this.#readPaths();
    return this.variables.flatMap(({ name }) => {
      const path = this.#paths!.get(name);
      if (path === undefined || unchanged.includes(name)) return [];
      const isUsed = value.kind === Kind.VARIABLE ? value.name === name : this.#dependsOn(value, name);
      return isUsed ? { kind: "variable", name, path } : [];
    });
  }

  /** Maps each variable that the shell does not set to the last file that has it. */
  #readPaths(): ReadonlyMap<string, string> {
    const { envFile = [], directory, env } = this.#request;
    const { reader, variables } = this.#files;
    const found = [envFile].flat().flatMap((file) => {
      const path = absolutePath(file, directory);
      const bytes = reader.readOptional(path, file);
      return Object.keys(bytes ? readDotenv(bytes, file, variables) : {}).map((name) => [name, path] as const);
    });
    return new Map(found.filter(([name]) => env[name] === undefined));
  }

  /** A value depends on a variable if it differs when the files are read with another value for that. */
  #dependsOn(value: ProjectValue, variable: string): boolean {
    const tried = getOrAdd(this.#trials, variable, () => {
      const stack = this.#loadWithOther(variable);
      return stack && valuesOfStack(stack);
    });
    this.#values ??= valuesOfStack(this.#loaded);
    const isIn = (values: readonly ProjectValue[]) => values.some((one) => isSameValue(one, value));
    return tried !== undefined && isIn(this.#values) && !isIn(tried);
  }

  #isOfImages(variable: string): boolean {
    return getOrAdd(this.#ofImages, variable, () => {
      const { env } = this.#request;
      const read = (more: Partial<StackRequest>) =>
        attempt(() => loadImages({ ...this.#request, whenUnset: () => undefined, ...more }), StackFileError)?.services;
      // With --no-build, `build` may have a mistake.
      const readsBuilds = read({ readsBuilds: true }) !== undefined;
      const tried = read({ readsBuilds, env: { ...env, [variable]: RARE_VALUE } });
      return !isDeepStrictEqual(read({ readsBuilds }), tried);
    });
  }
}

/** The files may have a mistake in a secret that no service uses. */
function textOf(field: Field, key: string): string | undefined {
  return attempt(() => field.get(key)?.text(), StackFileError);
}
