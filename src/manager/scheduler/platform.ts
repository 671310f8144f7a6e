/** Compares platforms, which have several names: what an engine calls x86_64 is amd64 to a registry. */
import type { Platform } from "../../api/generated/docker/swarmkit/v1/types.js";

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
