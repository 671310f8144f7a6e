/** Generates names for namespaces and links that are unique on this machine while the test runs. */

let count = 0;

/** Returns a unique namespace name: `tsw-t<pid>x<n>-<purpose>`. */
export function testNamespace(purpose: string): string {
  return `tsw-t${process.pid}x${++count}-${purpose}`;
}

/** The id of a node: its first 8 characters become a part of the names of its namespaces. */
export function testNodeId(): string {
  return `${process.pid.toString(36).padStart(5, "0")}${(++count).toString(36).padStart(3, "0")}node`;
}
