/**
 * Reads a project in a checkout that lacks its variables and private files, as a pipeline's does. The files are read
 * twice, with other stand-ins for what is missing. A setting is known if both readings agree on it.
 */
import { getOrAdd } from "../../async/get-or-add.js";
import type { Stack } from "../../rollout/stack.js";
import { RARE_VALUE, TRIAL_VALUES } from "../checkout/variable-trials.js";
import { loadStack } from "../compose/load.js";
import { StackFileError } from "../compose/node.js";
import { absolutePath } from "../compose/project.js";
import { readStackFiles, type StackRequest } from "../compose/request.js";
import { ComposeWarnings } from "../compose/warnings.js";

export type Readings = readonly [Stack, Stack];

/** How often the files are read at most, for each of the two readings. */
const MAX_ATTEMPTS = 200;
const FIRST_VALUES = [...TRIAL_VALUES, "1g", "true", "a.test"];
const SECOND_VALUES = [RARE_VALUE, `${RARE_VALUE}s`, `/${RARE_VALUE}`, "127.0.0.2", `${RARE_VALUE}m`, "2", "b.test"];

/**
 * @param wereSet the variables that had a value in the last full deployment. For others, the defaults apply.
 * @param running the names in the environments of the running services, which an absent `env_file` may have set
 * @throws StackFileError
 */
export function readPartially(request: StackRequest, wereSet: readonly string[], running: readonly string[]): Readings {
  const first = readWith(request, "", FIRST_VALUES, new Map());
  const unknown = [...first.missing].filter((name) => first.standIns.has(name) || wereSet.includes(name));
  const lines = ["UNKNOWN", ...running.filter((name) => /^[a-z_]\w*$/i.test(name))].map(
    (one) => `${one}=${RARE_VALUE}`,
  );
  const standIns = new Map(unknown.map((name) => [name, RARE_VALUE]));
  return [
    first.stack,
    readWith(request, lines.join("\n"), [...SECOND_VALUES, "false", ...FIRST_VALUES], standIns).stack,
  ];
}

/** Returns a request for a checkout that has nothing but its Compose files: no variable, and no `env_file`. */
export function withoutValues<Request extends StackRequest>(request: Request): Request {
  const named = request.files.map((file) => absolutePath(file, request.directory));
  const readFile = (path: string): Uint8Array => {
    // The files of `include` and `extends` are known only by their ending.
    if (path === "-" || named.includes(path) || /\.ya?ml$/.test(path)) return request.readFile(path);
    throw Object.assign(new Error(`${path} is left out`), { code: "ENOENT" });
  };
  return { ...request, env: { HOME: request.env.HOME }, storedVariables: undefined, readFile };
}

interface Reading {
  readonly stack: Stack;
  readonly missing: ReadonlySet<string>;
  readonly standIns: ReadonlyMap<string, string>;
}

/**
 * Variables are filled in as their values are read, so an error is due to the missing one that was used last. That
 * variable gets one value after the other.
 * @param absent the content of each absent file
 */
function readWith(
  given: StackRequest,
  absent: string,
  values: readonly string[],
  standIns: Map<string, string>,
): Reading {
  const missing = new Set<string>();
  const tried = new Set([...standIns].map(([name, value]) => `${name}=${value}`));
  const readFile = (path: string): Uint8Array => {
    try {
      return given.readFile(path);
    } catch (error) {
      if (!["ENOENT", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
      return Buffer.from(absent);
    }
  };
  const errors = new Map<string, StackFileError[]>();
  for (let count = 0; count < MAX_ATTEMPTS; count++) {
    let last: string | undefined;
    const whenUsed = (name: string, isSet: boolean): void => {
      if (!isSet) missing.add(name);
      if (missing.has(name) || standIns.has(name)) last = name;
    };
    const request = (): StackRequest => {
      const env = { ...given.env, ...Object.fromEntries(standIns) };
      return { ...given, env, readFile, whenUsed, imagesOnly: false, readsBuilds: false };
    };
    try {
      for (const name of missingContents(request())) {
        missing.add(name);
        standIns.set(name, values[0]!);
      }
      return { stack: loadStack(request()), missing, standIns };
    } catch (error) {
      if (!(error instanceof StackFileError) || last === undefined) throw error;
      getOrAdd(errors, last, () => []).push(error);
      const value = [...values, ...(error.choices ?? [])].find((one) => !tried.has(`${last}=${one}`));
      if (value === undefined) throw commonest(errors.get(last)!);
      tried.add(`${last}=${value}`);
      standIns.set(last, value);
    }
  }
  throw new StackFileError("too many variables are not set");
}

/** A mistake in the files gives the same error for each valid value of the variable that was blamed for it. */
function commonest(errors: readonly StackFileError[]): StackFileError {
  const groups = [...Map.groupBy(errors, ({ message }) => message).values()];
  return groups.sort((a, b) => b.length - a.length)[0]![0]!;
}

/** Lists the variables that are the content of a secret or config, and are not set. */
function missingContents(request: StackRequest): readonly string[] {
  const { root, variables } = readStackFiles(request, new ComposeWarnings());
  return ["secrets", "configs"]
    .flatMap((section) => root.get(section)?.entries() ?? [])
    .flatMap(([, field]) => (field.isMapping ? (field.get("environment")?.text() ?? []) : []))
    .filter((name) => variables.get(name) === undefined);
}
