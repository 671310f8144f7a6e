/**
 * Finds the addresses of a name in /etc/hosts and then in DNS. It does without getaddrinfo(3), which would wait for a silent name server in one of
 * the four threads that also write the Raft log.
 */
import { Resolver } from "node:dns/promises";
import { readFile } from "node:fs/promises";
import { isIP } from "node:net";

/** @returns the IPv4 addresses, then the IPv6 addresses; at least one @throws LookUpError */
export type LookUp = (host: string, signal: AbortSignal) => Promise<readonly string[]>;

export class LookUpError extends Error {
  override readonly name = "LookUpError";
  /** @param isAbsent true when the name server says that there is no address, and false when it fails */
  constructor(
    message: string,
    readonly isAbsent: boolean,
  ) {
    super(message);
  }
}

export interface NameSources {
  readonly hostsFile?: string;
  /** By default those of /etc/resolv.conf. */
  readonly nameServers?: readonly string[] | undefined;
  /** How long a server has for its first answer. */
  readonly timeoutMs?: number;
}

const QUERY_TIMEOUT_MS = 2000;
export const ABSENT: readonly string[] = ["ENOTFOUND", "ENODATA"];
/** Debian gives a host's own name this address in /etc/hosts. It says nothing about where others find the name. */
const OWN_NAME_ADDRESS = "127.0.1.1";

/** Both files are read for each name, so that a correction takes effect at once. */
export function lookUpIn({ hostsFile = "/etc/hosts", ...servers }: NameSources = {}): LookUp {
  return async (host, signal) => {
    const listed = addressesInHosts(await readFile(hostsFile, "utf8").catch(() => ""), host);
    if (listed.some((address) => address !== OWN_NAME_ADDRESS)) return listed;
    try {
      return await query(host, servers, signal);
    } catch (error) {
      if (listed.length > 0 && error instanceof LookUpError) return listed;
      throw error;
    }
  };
}

/** @param text in the format of hosts(5) */
export function addressesInHosts(text: string, host: string): readonly string[] {
  const addresses = text.split("\n").flatMap((line) => {
    const [address = "", ...names] = line.replace(/#.*/, "").trim().toLowerCase().split(/\s+/);
    return names.includes(host) && isIP(address) !== 0 ? [address] : [];
  });
  return [...new Set(addresses)].sort((a, b) => isIP(a) - isIP(b));
}

/** Makes queries that end with the signal. @param ask must not reject @throws the signal's reason */
export async function withResolver<T>(
  { nameServers, timeoutMs = QUERY_TIMEOUT_MS }: NameSources,
  signal: AbortSignal,
  ask: (resolver: Resolver) => Promise<T>,
): Promise<T> {
  signal.throwIfAborted();
  const resolver = new Resolver({ timeout: timeoutMs, tries: 2 });
  if (nameServers) resolver.setServers(nameServers);
  const cancel = () => resolver.cancel();
  signal.addEventListener("abort", cancel);
  const answer = await ask(resolver);
  signal.removeEventListener("abort", cancel);
  signal.throwIfAborted();
  return answer;
}

async function query(host: string, sources: NameSources, signal: AbortSignal): Promise<string[]> {
  const answers = await withResolver(sources, signal, (resolver) =>
    Promise.allSettled([resolver.resolve4(host), resolver.resolve6(host)]),
  );
  const addresses = answers.flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []));
  if (addresses.length > 0) return addresses;
  const codes = answers.flatMap((answer) => (answer.status === "rejected" ? [String(answer.reason.code)] : []));
  const failure = codes.find((code) => !ABSENT.includes(code));
  if (failure === undefined) throw new LookUpError(`${host} has no address in DNS`, true);
  throw new LookUpError(`the DNS server returned no address for ${host} (${failure})`, false);
}
