/**
 * Allocates the addresses of sandboxes on this node's gateway bridge. They have a meaning on this node only, so the node
 * allocates them itself. They are kept in a file, because a sandbox outlives the agent.
 */
import { mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { formatIpv4 } from "../../../native-bindings/address-text.js";
import { bareAddress, overlaps, rangeOf } from "../../model/network/address.js";
import { DEFAULT_GATEWAY_SUBNETS } from "../../model/network/gateway-subnet.js";
import { readStateFile, replaceStateFileSync } from "../state-file.js";
import { addressNumber } from "./rules/mesh-return.js";

interface Stored {
  readonly subnet: string;
  readonly addresses: Readonly<Record<string, string>>;
}

export class GatewayAddressesExhausted extends Error {
  override readonly name = "GatewayAddressesExhausted";
}

export class GatewayAddresses {
  readonly #file: string;
  #subnet: string;
  readonly #bySandbox: Map<string, string>;
  /** Whether the file is out of date. */
  #isChanged = false;

  /**
   * Loads the allocations of an earlier run, or chooses a subnet and starts without any.
   * @param file where the addresses are kept
   * @param chooseSubnet chooses the bridge's subnet ("172.18.0.0/16") the first time
   */
  constructor(file: string, chooseSubnet: () => string) {
    this.#file = file;
    const stored = readStored(file);
    this.#subnet = stored?.subnet ?? chooseSubnet();
    this.#bySandbox = new Map(Object.entries(stored?.addresses ?? {}));
    if (!stored) this.#store();
  }

  get subnet(): string {
    return this.#subnet;
  }

  /** The bridge's own address: the first of the subnet, with prefix length. */
  get bridgePrefix(): string {
    return this.#format(1);
  }

  /** The addresses by sandbox id, with prefix length. */
  get bySandbox(): ReadonlyMap<string, string> {
    return this.#bySandbox;
  }

  /** Allocates an address, unless the sandbox has one. It must be saved before anything uses it. @throws GatewayAddressesExhausted */
  take(sandboxId: string): string {
    const known = this.#bySandbox.get(sandboxId);
    if (known) return known;
    const taken = new Set(this.#bySandbox.values());
    const size = 2 ** (32 - this.#prefixLength);
    for (let host = 2; host < size - 1; host++) {
      const address = this.#format(host);
      if (taken.has(address)) continue;
      this.#bySandbox.set(sandboxId, address);
      this.#isChanged = true;
      return address;
    }
    throw new GatewayAddressesExhausted(
      `no address left on the gateway bridge (${this.#subnet}) for the network namespace of ${sandboxId}`,
    );
  }

  /** Changes the subnet, releases all addresses, and saves that. */
  reset(subnet: string): void {
    this.#subnet = subnet;
    this.#bySandbox.clear();
    this.#store();
  }

  /** Releases the addresses of all other sandboxes. */
  keepOnly(sandboxIds: ReadonlySet<string>): void {
    for (const id of [...this.#bySandbox.keys()]) {
      if (!sandboxIds.has(id)) this.#isChanged = this.#bySandbox.delete(id);
    }
  }

  /** Writes the addresses to the file if they have changed. @throws Error of the file system; the next call tries again */
  save(): void {
    if (this.#isChanged) this.#store();
  }

  get #prefixLength(): number {
    return Number(this.#subnet.slice(this.#subnet.indexOf("/") + 1));
  }

  #format(host: number): string {
    return `${formatIpv4(addressNumber(bareAddress(this.#subnet)) + host)}/${this.#prefixLength}`;
  }

  #store(): void {
    const stored: Stored = { subnet: this.#subnet, addresses: Object.fromEntries(this.#bySandbox) };
    mkdirSync(dirname(this.#file), { recursive: true, mode: 0o700 });
    replaceStateFileSync(this.#file, `${JSON.stringify(stored)}\n`);
    this.#isChanged = false;
  }
}

/** Returns the file in which a node keeps the addresses. */
export function gatewayAddressesFile(stateDir: string): string {
  return join(stateDir, "network", "gateway.json");
}

/** Returns the bare address of a sandbox that exists, for threads other than the data plane's; undefined when it has none. */
export function savedGatewayAddress(stateDir: string, sandboxId: string): string | undefined {
  const prefix = savedGatewayAddresses(stateDir)[sandboxId];
  return prefix && bareAddress(prefix);
}

/** Returns the addresses of all sandboxes by their ids, with prefix length. */
export function savedGatewayAddresses(stateDir: string): Readonly<Record<string, string>> {
  return readStored(gatewayAddressesFile(stateDir))?.addresses ?? {};
}

/** Returns the subnet of the bridge; undefined before the node has chosen one. */
export function savedGatewaySubnet(stateDir: string): string | undefined {
  return readStored(gatewayAddressesFile(stateDir))?.subnet;
}

function readStored(file: string): Stored | undefined {
  return readStateFile(file, (text) => JSON.parse(text.toString()) as Stored);
}

/** The candidates for the bridge's subnet, which are those of Docker's local pools: 172.18.0.0/16 … 172.31.0.0/16. */
export const BRIDGE_SUBNETS: readonly string[] = DEFAULT_GATEWAY_SUBNETS;

/** Chooses a subnet. @returns the first candidate that overlaps none of `taken` (CIDR). @throws Error when all do */
export function freeSubnet(candidates: readonly string[], taken: readonly string[]): string {
  const free = candidates.find((candidate) => !overlapsAny(candidate, taken));
  if (!free)
    throw new Error(
      `no subnet is free for the gateway bridge, because every subnet from ${candidates[0]} to ${candidates.at(-1)} overlaps a route of this host`,
    );
  return free;
}

function overlapsAny(candidate: string, taken: readonly string[]): boolean {
  const range = rangeOf(candidate)!;
  return taken.some((text) => {
    const other = rangeOf(text);
    return other !== undefined && overlaps(range, other);
  });
}
