/** Reads and writes the setting of IPv4 forwarding in the calling thread's network namespace, and reads what the host sets at boot. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { sysctlFile } from "../sysctl.js";

const SETTING = sysctlFile("net/ipv4/ip_forward");
/** The folders of sysctl.d(5). A file hides those of the same name in later folders. */
const FOLDERS = ["etc/sysctl.d", "run/sysctl.d", "usr/local/lib/sysctl.d", "usr/lib/sysctl.d", "lib/sysctl.d"];
const ASSIGNMENT = /^\s*-?net[./]ipv4[./](?:ip_forward|conf[./]all[./]forwarding)\s*=\s*(\d+)\s*$/gm;

export function isForwarding(): boolean {
  return readFileSync(SETTING, "utf8").trim() !== "0";
}

export function setForwarding(isOn: boolean): void {
  writeFileSync(SETTING, isOn ? "1" : "0");
}

/**
 * Finds the file by which the host's administrator turns forwarding on at each boot.
 * @returns undefined when no file sets it, or the last one that does turns it off
 */
export function configuredForwarding(root = "/"): string | undefined {
  const byName = new Map<string, string>();
  for (const folder of FOLDERS.map((one) => join(root, one)).toReversed()) {
    for (const name of orNothing(() => readdirSync(folder)) ?? []) {
      if (name.endsWith(".conf")) byName.set(name, join(folder, name));
    }
  }
  const files = [...[...byName.keys()].sort().map((name) => byName.get(name)!), join(root, "etc/sysctl.conf")];
  const last = files
    .flatMap((file) => {
      const text = orNothing(() => readFileSync(file, "utf8")) ?? "";
      return [...text.matchAll(ASSIGNMENT)].map(([, value]) => ({ file, isOn: Number(value) !== 0 }));
    })
    .at(-1);
  return last?.isOn ? last.file : undefined;
}

/** What cannot be read sets nothing at boot either. */
function orNothing<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    return undefined;
  }
}
