/** The host's own resolver settings, which say where unknown names are looked up. See resolv.conf(5). */
import { existsSync, readFileSync, statSync } from "node:fs";
import { isIP, isIPv4 } from "node:net";

/** The number of name servers that are used, which is MAXNS of the C library (resolv.conf(5)). */
const MAX_SERVERS = 3;
/** The minimum time between two checks of the file, which saves a stat(2) for every forwarded query and still picks up changes promptly. */
const POLL_INTERVAL_MS = 1000;
const HOST_FILE = "/etc/resolv.conf";

export interface Upstream {
  readonly address: string;
  readonly port: number;
  /** The server's TCP port, where it differs from its UDP port. */
  readonly tcpPort?: number;
  /** The network namespace that the server is in; the host's when absent. */
  readonly namespacePath?: string;
  /** When the host asks in place of that namespace; never when absent. Either lets it check the server after the task's end. */
  readonly fromHost?: "if-unreachable" | "only-to-check";
}

export function seenFromHost({ address, port }: Upstream): Upstream {
  return { address, port };
}

/** The server that is asked where the file names none, or is missing. */
const OWN_SERVER = "127.0.0.1";

/** Returns the servers of the `nameserver` lines that have an address, in their order. */
export function parseNameServers(text: string): readonly Upstream[] {
  const found = linesOf(text).flatMap(([keyword, address]) =>
    keyword === "nameserver" && address !== undefined && isIP(address.split("%")[0]!) !== 0 ? [address] : [],
  );
  return upstreamsAt(found.length > 0 ? found : [OWN_SERVER]);
}

/** The settings that say how names are completed, and how servers are asked. */
export interface ResolverConfig {
  readonly search: readonly string[];
  readonly options: readonly string[];
}

/** Parses search domains and options. Of several `search` and `domain` lines the last counts; all options do. */
export function parseResolverConfig(text: string): ResolverConfig {
  const lines = linesOf(text);
  const last = lines.filter(([keyword]) => keyword === "search" || keyword === "domain").at(-1);
  // "." is the root, which adds nothing to a name.
  const search = (last ?? []).slice(1).filter((domain) => domain !== ".");
  return { search, options: lines.flatMap(([keyword, ...values]) => (keyword === "options" ? values : [])) };
}

/** Reads the host's settings; it may have no such file. */
export function hostResolverConfig(path = HOST_FILE): ResolverConfig {
  return parseResolverConfig(existsSync(path) ? readFileSync(path, "utf8") : "");
}

function linesOf(text: string): readonly (readonly string[])[] {
  return text.split("\n").flatMap((line) => (/^\s*[#;]/.test(line) ? [] : [line.trim().split(/\s+/)]));
}

export function upstreamsAt(addresses: readonly string[]): readonly Upstream[] {
  return [...new Set(addresses)].slice(0, MAX_SERVERS).map((address) => ({ address, port: 53 }));
}

/** Returns those servers of the host that a sandbox can reach, to be asked from there. Where it can reach none, they are asked from the host. */
export function seenFromSandbox(servers: readonly Upstream[], namespacePath: string): readonly Upstream[] {
  const reachable = servers.filter(({ address }) => isIPv4(address) && !/^(127\.|0\.0\.0\.0$)/.test(address));
  return reachable.length > 0 ? reachable.map((server) => ({ ...server, namespacePath })) : servers;
}

/** The servers of a file that people and programs change while the agent runs. It is checked on demand, at most once a second. */
export class ResolvConfFile {
  readonly #path: string;
  readonly #now: () => number;
  #servers: readonly Upstream[] = [];
  #version: string | undefined;
  #checkedAt = Number.NEGATIVE_INFINITY;

  /**
   * Creates the cache; the file is first read when the servers are needed.
   * @param now returns monotonic time in milliseconds
   */
  constructor(path: string, now: () => number) {
    this.#path = path;
    this.#now = now;
  }

  /** Returns the current servers. @throws an error of fs, naming the path, when the file cannot be read */
  servers(): readonly Upstream[] {
    const now = this.#now();
    if (now - this.#checkedAt < POLL_INTERVAL_MS) return this.#servers;
    this.#checkedAt = now;
    const stat = statSync(this.#path, { bigint: true, throwIfNoEntry: false });
    const version = stat ? `${stat.dev}/${stat.ino}/${stat.size}/${stat.mtimeNs}/${stat.ctimeNs}` : "";
    if (version === this.#version) return this.#servers;
    this.#servers = parseNameServers(stat ? readFileSync(this.#path, "utf8") : "");
    this.#version = version;
    return this.#servers;
  }
}
