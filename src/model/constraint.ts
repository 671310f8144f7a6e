/**
 * Placement constraints such as `node.labels.disk==ssd`. Values are compared without regard to case, and there are no patterns. The keys are node.id,
 * node.hostname, node.ip (an address or a subnet), node.role, node.platform.os, node.platform.arch, node.labels.* and engine.labels.*. Platforms are
 * compared under all their names.
 */
import type { Node } from "../api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole, type Platform } from "../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../async/get-or-add.js";
import { contains, parseAddress, rangeOf } from "./network/address.js";

export interface Constraint {
  readonly key: string;
  readonly operator: "==" | "!=";
  readonly value: string;
}

export class ConstraintError extends Error {
  override readonly name = "ConstraintError";
}

/** Returns the constraint that keeps a service on one node. */
export function nodeConstraint(nodeId: string): string {
  return `node.id==${nodeId}`;
}

/** Whether a constraint has the form of {@link nodeConstraint}. */
export function isNodeConstraint(constraint: string): boolean {
  return constraint.startsWith(nodeConstraint(""));
}

/** Unlike in SwarmKit, a key may have a single character. */
const KEY = /^[a-z_][a-z0-9\-_.]*$/i;
const VALUE = /^[a-z0-9:\-_\s.*()?+[\]\\^$|/]+$/i;

/**
 * Parses placement constraint expressions.
 * @throws ConstraintError with the same message as SwarmKit
 */
export function parseConstraints(expressions: readonly string[]): readonly Constraint[] {
  return expressions.map(parseConstraint);
}

function parseConstraint(expression: string): Constraint {
  for (const operator of ["==", "!="] as const) {
    const at = expression.indexOf(operator);
    if (at < 0) continue;
    const key = expression.slice(0, at).trim();
    const value = expression.slice(at + operator.length).trim();
    if (!KEY.test(key)) throw new ConstraintError(`key '${key}' is invalid`);
    if (!VALUE.test(value)) throw new ConstraintError(`value '${value}' is invalid`);
    return { key, operator, value };
  }
  throw new ConstraintError("constraint expected one operator from ==, !=");
}

/** Whether the node satisfies all constraints. No node satisfies an unknown key or an invalid address. */
export function nodeMatches(constraints: readonly Constraint[], node: Node): boolean {
  return constraints.every((constraint) => matcherOf(constraint)(node));
}

type Matcher = (node: Node) => boolean;

const matchers = new WeakMap<Constraint, Matcher>();

function matcherOf(constraint: Constraint): Matcher {
  return getOrAdd(matchers, constraint, () => compile(constraint));
}

const NEVER: Matcher = () => false;
const NODE_LABEL = "node.labels.";
const ENGINE_LABEL = "engine.labels.";

function compile({ key, operator, value }: Constraint): Matcher {
  const isEqual = operator === "==";
  const compare = (read: (node: Node) => string | undefined, normal = fold): Matcher => {
    const wanted = normal(value);
    return (node) => (normal(read(node) ?? "") === wanted) === isEqual;
  };
  const lowerKey = key.toLowerCase();
  // Label keys are case-sensitive; their prefix is not.
  if (lowerKey.startsWith(NODE_LABEL)) {
    const label = key.slice(NODE_LABEL.length);
    return label === "" ? NEVER : compare((node) => node.spec?.annotations?.labels[label]);
  }
  if (lowerKey.startsWith(ENGINE_LABEL)) {
    const label = key.slice(ENGINE_LABEL.length);
    return label === "" ? NEVER : compare((node) => node.description?.engine?.labels[label]);
  }
  switch (lowerKey) {
    case "node.id":
      return compare((node) => node.id);
    case "node.hostname":
      return compare((node) => node.description?.hostname);
    case "node.ip":
      return compileAddress(value, isEqual);
    case "node.role":
      return compare((node) => NodeRole[node.role]);
    case "node.platform.os":
      return compare((node) => node.description?.platform?.os, osName);
    case "node.platform.arch":
      return compare((node) => node.description?.platform?.architecture, architectureName);
    default:
      return NEVER;
  }
}

function fold(text: string): string {
  return text.toLowerCase();
}

/** Compiles a constraint on an address of either family, or on a subnet, in which host bits do not count. */
function compileAddress(value: string, isEqual: boolean): Matcher {
  const range = rangeOf(value);
  if (!range) return NEVER;
  return (node) => {
    const address = parseAddress(node.status?.addr ?? "");
    return (address !== undefined && contains(range, address)) === isEqual;
  };
}

/** Maps the kernel's names of architectures, which engines report, to those that registries use. */
const ARCHITECTURES = new Map([
  ["x86_64", "amd64"],
  ["aarch64", "arm64"],
]);

/** Returns the canonical name of an architecture, such as "amd64" for "x86_64". */
export function architectureName(name: string): string {
  const lower = name.toLowerCase();
  return ARCHITECTURES.get(lower) ?? lower;
}

/** Returns the canonical name of an operating system. */
export function osName(name: string): string {
  return name.toLowerCase();
}

/** Whether the platform is the one that is wanted. An empty field of the wanted platform matches anything. */
export function fitsPlatform(wanted: Platform, actual: Platform | undefined): boolean {
  return (
    (wanted.os === "" || osName(wanted.os) === osName(actual?.os ?? "")) &&
    (wanted.architecture === "" ||
      architectureName(wanted.architecture) === architectureName(actual?.architecture ?? ""))
  );
}
