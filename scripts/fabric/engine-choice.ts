/** Which Docker Engine the tests start. The promises and `npm run engines` choose another than the machine's own. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { BUILD } from "./programs.js";

/** The Debian releases whose engines are tested. The first one's is installed, and scripts/setup/fetch-engine.sh extracts the others. */
export const RELEASES = ["bookworm", "trixie", "forky"] as const;
/** Where an engine keeps images: in its own storage drivers, or in containerd, which is the default from Docker 29 on. */
export const STORES = ["classic", "containerd"] as const;

export interface EngineChoice {
  readonly release: (typeof RELEASES)[number];
  readonly store: (typeof STORES)[number];
}

/** Reads TEST_ENGINE and TEST_IMAGE_STORE. @throws Error when they name no engine or store */
export function chosenEngine(): EngineChoice {
  const release = oneOf("TEST_ENGINE", RELEASES);
  const store = oneOf("TEST_IMAGE_STORE", STORES);
  if (!hasStore({ release, store })) throw new Error(`the engine of ${release} has no ${store} image store`);
  return { release, store };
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
  const folder = join(BUILD, "engines", release, "bin");
  if (!existsSync(folder))
    throw new Error(`${folder} is missing: scripts/setup/fetch-engine.sh ${release} downloads it`);
  return `${folder}:${process.env.PATH}`;
}

function oneOf<Value extends string>(variable: string, values: readonly Value[]): Value {
  const text = process.env[variable] || values[0];
  const value = values.find((one) => one === text);
  if (value === undefined) throw new Error(`${variable} is "${text}": it must be one of ${values.join(", ")}`);
  return value;
}
