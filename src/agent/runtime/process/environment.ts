/** Builds the environment of a task. It contains nothing of the agent's, only what the specification sets and what every program relies on. */
import { isVariableName } from "../../../model/process/process-rules.js";

export const DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/**
 * Parses "NAME=value" entries. A later entry wins, and "NAME" alone means an empty value.
 * @param fail called with the reason when an entry can never be passed on
 */
export function parseEnvironment(
  entries: readonly string[],
  fail: (reason: string) => never,
): ReadonlyMap<string, string> {
  const result = new Map<string, string>();
  for (const entry of entries) {
    const equals = entry.indexOf("=");
    const name = equals < 0 ? entry : entry.slice(0, equals);
    if (!isVariableName(name)) fail(`invalid environment variable name ${JSON.stringify(name)}`);
    if (entry.includes("\0")) fail(`environment variable ${name} contains a NUL character`);
    result.set(name, equals < 0 ? "" : entry.slice(equals + 1));
  }
  return result;
}

/** Returns the variables of the task: PATH, HOSTNAME and HOME unless the specification sets them, then those of the specification. */
export function taskEnvironment(
  spec: ReadonlyMap<string, string>,
  hostname: string,
  home: string,
): ReadonlyMap<string, string> {
  return new Map([["PATH", DEFAULT_PATH], ["HOSTNAME", hostname], ["HOME", home], ...spec]);
}
