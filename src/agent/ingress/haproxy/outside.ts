/**
 * Learns what HAProxy needs to reach machines outside of the cluster: their addresses, and the host's root certificates. HAProxy cannot, since it sees
 * neither the host's /etc nor a resolver on its loopback.
 */
import { lookup } from "node:dns/promises";
import { isDeepStrictEqual } from "node:util";
import { Timeout } from "../../../async/timeout.js";
import { readIfExists } from "../../../host/missing-file.js";
import { digest, type Machine } from "./servers.js";

export interface Outside {
  /** The IPv4 addresses of each name. A name keeps its last ones while it cannot be resolved. */
  readonly addresses: Readonly<Record<string, readonly string[]>>;
  readonly roots?: { readonly pem: string; readonly digest: string } | undefined;
  readonly problems: readonly string[];
}

/** @returns the IPv4 addresses of a name @throws Error */
export type Resolve = (name: string) => Promise<readonly string[]>;

export const NOTHING_OUTSIDE: Outside = { addresses: {}, problems: [] };
/** Where Debian, Fedora and SUSE keep them. */
const ROOT_FILES = ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"];
/** How long changes of routes and tasks wait for a new name. */
const FIRST_ANSWER_MS = 1000;
const MAX_ADDRESSES = 16;

interface Name {
  addresses: readonly string[];
  problem?: string | undefined;
  isAsked?: boolean;
}

export class OutsideWatch {
  #names = new Map<string, Name>();
  #needsRoots = false;
  #roots: Outside["roots"];
  #last = NOTHING_OUTSIDE;

  /** @param remembered returns the addresses that an earlier agent had */
  constructor(
    private readonly remembered: () => Outside["addresses"],
    private readonly resolve: Resolve = resolveOnHost,
  ) {}

  /** The same object for as long as nothing has changed. */
  get current(): Outside {
    const names = [...this.#names];
    const addresses = Object.fromEntries(names.map(([host, name]) => [host, name.addresses]));
    const now = { addresses, roots: this.#roots, problems: names.flatMap(([, { problem }]) => problem ?? []) };
    if (!isDeepStrictEqual(now, this.#last)) this.#last = now;
    return this.#last;
  }

  async watch(machines: readonly Machine[]): Promise<void> {
    const hosts = new Set(machines.filter(({ isNamed }) => isNamed).map(({ host }) => host));
    const added = [...hosts].filter((host) => !this.#names.has(host));
    const remembered = new Map(added.length > 0 ? Object.entries(this.remembered()) : []);
    const nameOf = (host: string): Name => this.#names.get(host) ?? { addresses: remembered.get(host) ?? [] };
    this.#names = new Map([...hosts].map((host) => [host, nameOf(host)]));
    this.#needsRoots = machines.some(({ isVerified }) => isVerified);
    this.#readRoots();
    if (added.length === 0) return;
    const limit = new Timeout(FIRST_ANSWER_MS);
    await Promise.race([Promise.all(added.map((host) => this.#ask(host))), limit.expired]);
    limit.cancel();
  }

  /** Asks again, without waiting for the answers. */
  refresh(which: "all" | "failed"): void {
    if (which === "all") this.#readRoots();
    for (const [host, { problem }] of this.#names) if (which === "all" || problem !== undefined) void this.#ask(host);
  }

  async #ask(host: string): Promise<void> {
    const name = this.#names.get(host)!;
    if (name.isAsked) return;
    name.isAsked = true;
    try {
      name.addresses = [...new Set(await this.resolve(host))].sort().slice(0, MAX_ADDRESSES);
      name.problem = undefined;
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      name.problem = `cannot resolve ${host} (${code ?? message}); correct the name, or give an IPv4 address`;
    }
    name.isAsked = false;
  }

  #readRoots(): void {
    const files = this.#needsRoots ? [process.env.SSL_CERT_FILE ?? [], ROOT_FILES].flat() : [];
    const pem = files.map((path) => readIfExists(path)).find((text) => text?.includes("-----BEGIN CERTIFICATE-----"));
    if (pem !== this.#roots?.pem) this.#roots = pem === undefined ? undefined : { pem, digest: digest(pem) };
  }
}

/** The proxy has a loopback of its own, and no IPv6 route. */
export async function resolveOnHost(name: string): Promise<readonly string[]> {
  const found = await lookup(name, { all: true, family: 4 });
  const addresses = found.map(({ address }) => address).filter((address) => !/^(?:127|0)\./.test(address));
  if (addresses.length === 0) throw new Error("it is a loopback address, which the HTTPS proxy cannot reach");
  return addresses;
}
