/** Reads and writes the setting of forwarding in the calling thread's network namespace, and reads what the host sets at boot. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { RuleFamily } from "../packet-filter/rules.js";
import { sysctlFile } from "../sysctl.js";

const IPV6_LINKS = sysctlFile("net/ipv6/conf");
const SETTINGS = { ip: sysctlFile("net/ipv4/ip_forward"), ip6: `${IPV6_LINKS}/all/forwarding` } as const;
/** The folders of sysctl.d(5). A file hides those of the same name in later folders. */
const FOLDERS = ["etc/sysctl.d", "run/sysctl.d", "usr/local/lib/sysctl.d", "usr/lib/sysctl.d", "lib/sysctl.d"];
const ASSIGNMENTS = {
  ip: /^\s*-?net[./]ipv4[./](?:ip_forward|conf[./]all[./]forwarding)\s*=\s*(\d+)\s*$/gm,
  ip6: /^\s*-?net[./]ipv6[./]conf[./]all[./]forwarding\s*=\s*(\d+)\s*$/gm,
} as const;

export function isForwarding(family: RuleFamily = "ip"): boolean {
  return readFileSync(SETTINGS[family], "utf8").trim() !== "0";
}

export function setForwarding(isOn: boolean, family: RuleFamily = "ip"): void {
  const write = () => writeFileSync(SETTINGS[family], isOn ? "1" : "0");
  if (family === "ip") write();
  else keepingLinkRoles(write);
}

/**
 * For IPv6, `all/forwarding` alone decides whether packets are forwarded. A link's own `forwarding` decides whether it acts as a router, which ignores
 * router advertisements. But a write to the first is copied to every link and to the default for new ones, and it removes the advertised routes of all links
 * whose `accept_ra` is not 2 (addrconf_fixup_forwarding of net/ipv6/addrconf.c). So that is 2 for the moment, and then every link gets its settings back.
 */
function keepingLinkRoles(write: () => void): void {
  // A link may go at any time.
  const read = (link: string, name: string) =>
    orNothing(() => readFileSync(join(IPV6_LINKS, link, name), "utf8").trim());
  const set = (link: string, name: string, value: string | undefined) => {
    if (value !== undefined && read(link, name) !== value)
      orNothing(() => writeFileSync(join(IPV6_LINKS, link, name), value));
  };
  const links = readdirSync(IPV6_LINKS).filter((link) => link !== "all");
  const roles = new Map(links.map((link) => [link, read(link, "forwarding")]));
  const listening = links.filter((link) => roles.get(link) === "0" && read(link, "accept_ra") === "1");
  for (const link of listening) set(link, "accept_ra", "2");
  try {
    write();
    for (const [link, role] of roles) set(link, "forwarding", role);
  } finally {
    for (const link of listening) set(link, "accept_ra", "1");
  }
}

/**
 * Finds the file by which the host's administrator turns forwarding on at each boot.
 * @returns undefined when no file sets it, or the last one that does turns it off
 */
export function configuredForwarding(root = "/", family: RuleFamily = "ip"): string | undefined {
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
      return [...text.matchAll(ASSIGNMENTS[family])].map(([, value]) => ({ file, isOn: Number(value) !== 0 }));
    })
    .at(-1);
  return last?.isOn ? last.file : undefined;
}

/** Ignores the errors of the file system. A file that cannot be read sets nothing at boot either. */
function orNothing<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    return undefined;
  }
}
