import { showInvisible } from "../../model/labels/pasted-names.js";
import { UsageError } from "../failure.js";

/** Reads `KEY=VALUE` labels; the value may be empty or absent. @throws UsageError */
export function parseLabels(texts: readonly string[], flag: string): Record<string, string> {
  const labels: Record<string, string> = {};
  for (const text of texts) {
    const [key, value] = splitPair(text);
    if (key === "") throw new UsageError(`${flag}: "${showInvisible(text)}" is not KEY=VALUE`);
    if (/\s/.test(key)) {
      const space = key.includes(" ") ? "a space" : "an invisible space character";
      throw new UsageError(
        `${flag}: the key "${showInvisible(key)}" contains ${space}; write KEY=VALUE without spaces in the key`,
      );
    }
    if (Object.hasOwn(labels, key)) throw new UsageError(`${flag}: label ${key} is specified twice`);
    labels[key] = value ?? "";
  }
  return labels;
}

/**
 * Reads an environment: `NAME=VALUE`, or `NAME` for the value in tsctl's own environment. Later entries override earlier ones.
 * @returns NAME=VALUE texts
 * @throws UsageError
 */
export function parseEnv(
  texts: readonly string[],
  flag: string,
  ownEnv: Readonly<Record<string, string | undefined>>,
): string[] {
  const env = new Map<string, string>();
  for (const text of texts) {
    const [name, given] = splitPair(text);
    if (name === "" || /[\s\0]/.test(name) || given?.includes("\0")) {
      throw new UsageError(`${flag}: "${text}" is not NAME=VALUE`);
    }
    const value = given ?? ownEnv[name];
    if (value === undefined) {
      throw new UsageError(`${flag}: ${name} has no value and is not set in the environment; use ${name}=VALUE`);
    }
    env.set(name, value);
  }
  return [...env].map(([name, value]) => `${name}=${value}`);
}

/** Joins labels as docker's templates show them: `a=1,b=2`. */
export function joinLabels(labels: Readonly<Record<string, string>> | undefined): string {
  return Object.entries(labels ?? {})
    .map(([key, value]) => `${key}=${value}`)
    .join(",");
}

/** Splits at the first `=`; the value is undefined without one. */
export function splitPair(text: string): readonly [key: string, value: string | undefined] {
  const at = text.indexOf("=");
  return at < 0 ? [text, undefined] : [text.slice(0, at), text.slice(at + 1)];
}
