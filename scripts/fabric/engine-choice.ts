/** Which Docker Engine the tests start. The promises and `npm run engines` choose another than the machine's own. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { BUILD } from "./programs.js";

/** The Debian releases whose engines are tested. The first one's is installed, and scripts/setup/fetch-engine.sh extracts the others. */
export const RELEASES = ["bookworm", "trixie", "forky"] as const;
/** Where an engine keeps images: in its own storage drivers, or in containerd, which is the default from Docker 29 on. */
export const STORES = ["classic", "containerd"] as const;

/** A folder with an engine from elsewhere, whose programs are in its folder bin. It counts as newer than Debian's. */
type EngineFolder = `/${string}`;

export interface EngineChoice {
  readonly release: (typeof RELEASES)[number] | EngineFolder;
  readonly store: (typeof STORES)[number];
}

/** Reads TEST_ENGINE and TEST_IMAGE_STORE. @throws Error when they name no engine or store */
export function chosenEngine(): EngineChoice {
  const named = process.env.TEST_ENGINE ?? "";
  const release = isEngineFolder(named) ? named : oneOf("TEST_ENGINE", RELEASES, ", or an absolute path");
  const store = oneOf("TEST_IMAGE_STORE", isEngineFolder(named) ? STORES.toReversed() : STORES);
  if (!hasStore({ release, store })) throw new Error(`the engine of ${release} has no ${store} image store`);
  return { release, store };
}

export function isEngineFolder(name: string): name is EngineFolder {
  return name.startsWith("/");
}

/** Whether the engine is Debian's newest, or a later one. */
export function isCurrentEngine(release = chosenEngine().release): boolean {
  return release === RELEASES.at(-1) || isEngineFolder(release);
}

/** Reads TEST_FIREWALL_BACKEND. The back end nftables needs Docker 29, and nft 1.1 or later beside dockerd. */
export function chosenFirewallBackend(): "iptables" | "nftables" {
  return oneOf("TEST_FIREWALL_BACKEND", ["iptables", "nftables"]);
}

/** Reads TEST_CGROUP_DRIVER. The driver systemd needs systemd as process 1, and cgroup v2. */
export function chosenCgroupDriver(): "cgroupfs" | "systemd" {
  return oneOf("TEST_CGROUP_DRIVER", ["cgroupfs", "systemd"]);
}

export function hasStore({ release, store }: EngineChoice): boolean {
  return release !== "bookworm" || store === "classic";
}

/** Returns the PATH in which the chosen dockerd, and its containerd and runc, come first. @throws Error when they are missing */
export function enginePath(release = chosenEngine().release): string | undefined {
  if (release === "bookworm") return process.env.PATH;
  const folder = resolve(BUILD, "engines", release, "bin");
  if (!existsSync(join(folder, "dockerd"))) {
    const remedy = isEngineFolder(release) ? "" : `: scripts/setup/fetch-engine.sh ${release} downloads it`;
    throw new Error(`${folder}/dockerd is missing${remedy}`);
  }
  return `${folder}:${process.env.PATH}`;
}

/** The first value is the default. */
function oneOf<Value extends string>(variable: string, values: readonly Value[], alternative = ""): Value {
  const text = process.env[variable] || values[0];
  const value = values.find((one) => one === text);
  if (value === undefined)
    throw new Error(`${variable} is "${text}": it must be one of ${values.join(", ")}${alternative}`);
  return value;
}
