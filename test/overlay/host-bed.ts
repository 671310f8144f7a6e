/**
 * Namespaces that act as hosts, joined by veths to one bridge. They are created and inspected with ip(8) and bridge(8), independently
 * of the code under test. All names contain the process id.
 */
import { execFileSync, spawnSync } from "node:child_process";
import type { ExecutionContext } from "ava";
import { namespacePrefix } from "../../netns/names.js";
import { inNamespace, listNamespaces, openNamespace, removeNamespace } from "../../netns/namespace.js";
import { remainingDrift } from "../../overlay/drift.js";
import { expectedNode } from "../../overlay/expected-state.js";
import { observe } from "../../overlay/observe.js";
import { type ReconcileRequest, type ReconcileResult, reconcile } from "../../overlay/reconcile.js";
import { removeAll } from "../../overlay/remove-all.js";
import type { NodeWanted } from "../../overlay/wanted.js";

export const GATEWAY_BRIDGE = "tsw_gw";
let counter = 0;

export class TestHost {
  readonly namespace: string;
  readonly nodeId: string;

  constructor(
    tag: string,
    number: number,
    /** The host's address on the underlay network. */
    readonly address: string,
  ) {
    this.namespace = `tsw-bed${tag}-host${number}`;
    this.nodeId = `${tag}${number}example`;
  }

  /** Runs synchronous work with the thread in the host's namespace. */
  run<T>(work: () => T): T {
    using namespace = openNamespace(this.namespace);
    return inNamespace(namespace, work);
  }

  reconcile(wanted: NodeWanted, more: Partial<ReconcileRequest> = {}): ReconcileResult {
    return this.run(() => reconcile({ nodeId: this.nodeId, wanted, ...more }));
  }

  /** Lists the differences from the wanted state, each as "state kind key attributes". */
  drift(wanted: NodeWanted): readonly string[] {
    const rows = this.run(() => remainingDrift(observe(expectedNode(wanted, this.nodeId)), wanted));
    return rows.map(({ state, kind, key, attributes = [] }) => [state, kind, key, ...attributes].join(" "));
  }
}

export interface BedOptions {
  readonly hosts: number;
  /** The MTU of the underlay network between the hosts. */
  readonly mtu?: number;
  /** The family of the hosts' addresses; they have none of the other. */
  readonly family?: 4 | 6;
}

export class HostBed {
  readonly hosts: readonly TestHost[];
  /** The namespace of a client that is on the underlay network but is not a cluster member. */
  readonly client: string;
  readonly clientAddress = "192.168.200.100";
  readonly #wire: string;
  readonly #made: string[] = [];

  constructor({ hosts, mtu = 1500, family = 4 }: BedOptions) {
    // The process's id and a counter, in the 7 characters that are left of a node id's 8.
    const tag = `${process.pid.toString(36).padStart(5, "0").slice(-5)}${(counter++).toString(36).padStart(2, "0")}`;
    this.#wire = `tsw-bed${tag}-wire`;
    this.client = `tsw-bed${tag}-client`;
    const [network, length] = family === 4 ? ["192.168.200.", 24] : ["2001:db8::", 64];
    this.hosts = Array.from({ length: hosts }, (_, index) => new TestHost(tag, index, `${network}${index + 1}`));
    try {
      this.#make(this.#wire);
      run("ip", "-n", this.#wire, "link", "add", "wire", "type", "bridge");
      run("ip", "-n", this.#wire, "link", "set", "wire", "mtu", String(mtu), "up");
      this.#join(this.client, `${this.clientAddress}/24`, "client", mtu);
      for (const [index, host] of this.hosts.entries())
        this.#join(host.namespace, `${host.address}/${length}`, `host${index}`, mtu);
    } catch (error) {
      this.remove();
      throw error;
    }
  }

  /** Creates a bed that is removed after the test. */
  static of(t: ExecutionContext, options: BedOptions): HostBed {
    const bed = new HostBed(options);
    t.teardown(() => bed.remove());
    return bed;
  }

  /** Removes everything that the hosts and the bed have created. It is safe to call at any time. */
  remove(): void {
    for (const host of this.hosts) {
      if (this.#made.includes(host.namespace)) host.run(() => removeAll(host.nodeId, GATEWAY_BRIDGE));
      for (const name of listNamespaces(namespacePrefix(host.nodeId))) removeNamespace(name);
    }
    for (const name of this.#made.splice(0)) removeNamespace(name);
  }

  #join(namespace: string, prefix: string, port: string, mtu: number): void {
    this.#make(namespace);
    const peer = ["peer", "name", "eth0", "netns", namespace, "mtu", String(mtu)];
    run("ip", "-n", this.#wire, "link", "add", port, "mtu", String(mtu), "type", "veth", ...peer);
    run("ip", "-n", this.#wire, "link", "set", port, "master", "wire", "up");
    run("ip", "-n", namespace, "address", "add", prefix, "dev", "eth0", ...(prefix.includes(":") ? ["nodad"] : []));
    run("ip", "-n", namespace, "link", "set", "eth0", "up");
  }

  #make(namespace: string): void {
    run("ip", "netns", "add", namespace);
    this.#made.push(namespace);
    run("ip", "-n", namespace, "link", "set", "lo", "up");
  }
}

/** Runs a program and returns its stdout. @throws with its stderr if it fails */
export function run(file: string, ...args: readonly string[]): string {
  return execFileSync(file, args, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"], timeout: 30_000 });
}

export function runIn(namespace: string, file: string, ...args: readonly string[]): string {
  return run("nsenter", `--net=/run/netns/${namespace}`, "--", file, ...args);
}

/** @returns whether the program ended with status 0 */
export function succeedsIn(namespace: string, file: string, ...args: readonly string[]): boolean {
  const { status } = spawnSync("nsenter", [`--net=/run/netns/${namespace}`, "--", file, ...args], { timeout: 30_000 });
  return status === 0;
}

/** Allows for a busy machine, but not for a handshake that WireGuard repeats after five seconds. */
const ANSWER_SECONDS = "4";

/** Whether one echo request of `bytes` bytes, including the IP header, is answered. The kernel sets the Don't Fragment bit. */
export function pings(namespace: string, address: string, bytes = 84): boolean {
  return succeedsIn(namespace, "busybox", "ping", "-c", "1", "-W", ANSWER_SECONDS, "-s", String(bytes - 28), address);
}

/** Like {@link pings}, but over IPv6. */
export function pings6(namespace: string, address: string, bytes = 104): boolean {
  return succeedsIn(namespace, "busybox", "ping6", "-c", "1", "-W", ANSWER_SECONDS, "-s", String(bytes - 48), address);
}

/** Whether one echo request has no answer within a second. */
export function isSilent(namespace: string, address: string): boolean {
  return !succeedsIn(namespace, "busybox", address.includes(":") ? "ping6" : "ping", "-c", "1", "-W", "1", address);
}
