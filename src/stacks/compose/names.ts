/** Names the objects that a stack owns or refers to in the cluster, and orders names as Docker does. */

import { createHash } from "node:crypto";
import { MAX_NAME_LENGTH } from "../../model/object-name.js";
import type { Meaning } from "../../model/stacks/compose-meaning.js";
import { STACK_LABEL } from "../../rollout/stack.js";
import type { Field } from "./field.js";

/** SwarmKit's own rule for the names of services and networks. */
function isValid(name: string): boolean {
  return name.length <= MAX_NAME_LENGTH && /^[a-zA-Z0-9](?:[\w-]*[a-zA-Z0-9])?$/.test(name);
}

/** The names and labels of one stack's objects. */
export class StackNames {
  readonly stack: string;
  readonly meaning: Meaning | undefined;

  constructor(stack: string, meaning?: Meaning) {
    this.meaning = meaning;
    this.stack = stack;
  }

  /** Returns the name in the cluster for a name in the file. */
  of(name: string): string {
    return `${this.stack}_${name}`;
  }

  /** Compose allows more names than a cluster does, so with its meaning a name is changed until it fits. */
  fit(whole: string): string {
    if (!this.meaning) return whole;
    const plain = whole.replace(/[^\w-]/g, "-");
    if (isValid(plain)) return plain;
    const end = `-${createHash("sha256").update(whole).digest("hex").slice(0, 6)}`;
    return plain.replace(/^[-_]/, "0").slice(0, MAX_NAME_LENGTH - end.length) + end;
  }

  /** Returns labels with the one that says to which stack an object belongs. */
  labels(own: Readonly<Record<string, string>> = {}): Record<string, string> {
    return { ...own, [STACK_LABEL]: this.stack };
  }

  /** Returns the name of a service. @throws StackFileError when no service can have it */
  ofService(name: string, field: Field): string {
    const whole = this.fit(this.of(name));
    if (isValid(whole)) return whole;
    throw field.error(
      `invalid service name ${whole}; use up to ${MAX_NAME_LENGTH} letters, digits, - and _, with a letter or digit at the end`,
    );
  }
}

/**
 * Returns the name of an object that the stack uses without owning it; undefined for one of its own.
 * @param key the name of the object in the file, which it has unless the file gives another
 */
export function externalName(field: Field, key: string): string | undefined {
  const external = field.get("external");
  // Older files give the name of the object within `external`.
  const isExternal = external?.isMapping ? true : (external?.flag() ?? false);
  if (!isExternal) return undefined;
  // A name that is empty, as with a variable that is not set, counts as none.
  return (external?.isMapping && external.get("name")?.text()) || field.get("name")?.text() || key;
}
