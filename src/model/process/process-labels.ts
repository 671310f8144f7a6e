/** A process has no labels. Those container labels that apply to it too are entries of the same names in its environment, which it does not get. */
import { isHookLabel } from "../hooks/lifecycle-hooks.js";
import { isReadinessLabel } from "../readiness/readiness-checks.js";

export function isProcessLabel(name: string): boolean {
  return isHookLabel(name) || isReadinessLabel(name);
}

/** Returns a process's environment without the entries that stand for labels. */
export function withoutLabelEntries(env: readonly string[]): string[] {
  return env.filter((text) => !isProcessLabel(text.split("=", 1)[0]!));
}

/** Returns the entries that give a process the labels of a container. */
export function labelEntries(labels: Readonly<Record<string, string>>): string[] {
  return Object.entries(labels).flatMap(([name, text]) => (isProcessLabel(name) ? `${name}=${text}` : []));
}
