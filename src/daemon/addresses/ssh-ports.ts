/** Finds the ports by which people log in to this host over SSH. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { hostListensOn } from "../../agent/network/kernel/listening-ports.js";
import { attempt } from "../../async/attempt.js";

const FOLDER = "/etc/ssh";
const DEFAULT_PORT = 22;

/** Returns the ports that sshd_config(5) names and on which some program listens; that may be systemd instead of sshd. */
export function sshPorts(): readonly number[] {
  return configuredPorts([read(join(FOLDER, "sshd_config")), ...snippets()].join("\n")).filter(hostListensOn);
}

/** Returns the ports in the text of an sshd configuration, or the default port. Pure. */
export function configuredPorts(text: string): readonly number[] {
  const ports = [...text.matchAll(/^[ \t]*port[ \t=]+(\d{1,5})[ \t]*$/gim)].map(([, port]) => Number(port));
  return ports.length > 0 ? [...new Set(ports)].sort((a, b) => a - b) : [DEFAULT_PORT];
}

function snippets(): readonly string[] {
  const folder = join(FOLDER, "sshd_config.d");
  const names = attempt(() => readdirSync(folder)) ?? [];
  return names.filter((name) => name.endsWith(".conf")).map((name) => read(join(folder, name)));
}

function read(path: string): string {
  return attempt(() => readFileSync(path, "utf8")) ?? "";
}
