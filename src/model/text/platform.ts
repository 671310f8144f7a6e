/** Reads platforms of nodes and images, such as `linux/amd64`. */
import type { Platform } from "../../api/generated/docker/swarmkit/v1/types.js";

/** The names that images and registries use; the cluster treats nodes that report x86_64 or aarch64 as the same. */
const ARCHITECTURES: Readonly<Record<string, string>> = { x86_64: "amd64", aarch64: "arm64", "arm64/v8": "arm64" };
/** The names that 32-bit ARM nodes report, which include the version of ARM. */
const ARM: Readonly<Record<string, string>> = { arm: "armv7l", "arm/v7": "armv7l", "arm/v6": "armv6l" };

/** Reads `linux/amd64`; undefined for anything else. */
export function readPlatform(text: string): Platform | undefined {
  const [, os = "", name = ""] = /^([a-z]+)\/([a-z0-9_]+(?:\/v\d)?)$/.exec(text.toLowerCase()) ?? [];
  const architecture = [ARCHITECTURES, ARM].find((names) => Object.hasOwn(names, name))?.[name] ?? name;
  return os === "" || architecture.includes("/") ? undefined : { os, architecture };
}
