/**
 * One host with a data plane and a resolver, and a namespace for the rest of the world, with the host's name server.
 */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { SocketAddress } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { openNamespace, openUdpSocket } from "../../../../netns/index.js";
import { until } from "../../../../scripts/fabric/poll.js";
import { RCODE, RESOLVER_ADDRESS, TYPE } from "../../../../src/agent/dns/constants.js";
import { parseMessage } from "../../../../src/agent/dns/message-reader.js";
import type { LocalTask } from "../../../../src/agent/network/local-task.js";
import { FakeUpstream, type Respond, type Teardown } from "../../dns/fake-upstream.js";
import { addressRecord } from "../../dns/records.js";
import { query } from "../../dns/sandbox.js";
import { type Family, ip, nft } from "../differential/internet.js";
import { type MeshHost, MeshHosts } from "../mesh-hosts.js";
import { address6 } from "../native-web.js";
import { type Call, Calls } from "./calls.js";
import { CALLER } from "./site.js";

/** Returns the answer to a question, whose name is in lower case and has no final dot. */
export type Zone = (name: string, family: Family) => ReturnType<Respond>;

export const NAME_SERVER = "198.51.100.53";
export const PROXY_PORT = 443;
/** The addresses of a second node. The world has them. */
export const OTHER_NODE = ["203.0.113.2", "2001:db8:2::2"] as const;
/** The world answers at all of these addresses. */
const WORLD_PREFIXES = { 4: "198.18.0.0/15", 6: "2001:db8:f::/48" } as const;
const PATIENCE_MS = 60_000;

/** Returns another address of the world for each number below 65,536. */
export function numberedAddress(number: number, family: Family): string {
  return family === 4 ? `198.19.${number >> 8}.${number & 255}` : `2001:db8:f:9::1:${number.toString(16)}`;
}

export function answerOf(name: string, addresses: readonly string[]): ReturnType<Respond> {
  return { answers: addresses.map((address) => addressRecord(name, address)) };
}

export class NameSite extends Calls {
  readonly host: MeshHost;
  readonly world: string;
  upstream!: FakeUpstream;
  zone: Zone = () => ({ rcode: RCODE.NXDOMAIN });
  readonly #mesh: MeshHosts;
  readonly #tasks = new Map<string, LocalTask>();

  /** Runs `work` with a site that has no task yet, and removes the site afterwards. */
  static async during(tag: string, work: (site: NameSite) => Promise<void>): Promise<void> {
    const folder = mkdtempSync(join(tmpdir(), "tswarm-names-"));
    const resolvConfPath = join(folder, "resolv.conf");
    const closers: (() => void)[] = [];
    writeFileSync(resolvConfPath, `nameserver ${NAME_SERVER}\n`);
    let mesh: MeshHosts | undefined;
    try {
      mesh = await MeshHosts.start(`${tag}${process.pid % 10000}`, 1, [{ resolvConfPath }]);
      const site = new NameSite({ teardown: (close) => void closers.push(close) }, mesh);
      await site.#start();
      await work(site);
    } finally {
      for (const close of closers) close();
      rmSync(folder, { recursive: true });
      await mesh?.end();
    }
  }

  private constructor(t: Teardown, mesh: MeshHosts) {
    super(t);
    this.#mesh = mesh;
    this.host = mesh.hosts[0]!;
    this.world = mesh.client.namespace;
  }

  /** The host's IPv4 and IPv6 address. */
  get ownAddresses(): readonly [string, string] {
    return [this.host.host.address, address6(this.host.host)];
  }

  /** Returns the IPv4 and IPv6 address of tswarm0, which exists once the host has a task. */
  bridgeAddresses(): readonly string[] {
    const shown = this.#mesh.run(this.host.host.namespace, "ip address show dev tswarm0 scope global".split(" "));
    return [...shown.matchAll(/inet6? ([^/]+)/g)].map(([, address]) => address!);
  }

  addToWorld(...addresses: readonly string[]): void {
    for (const address of addresses) {
      if (address.includes(":")) ip(this.world, 6, `address add ${address} dev lo nodad`);
      else ip(this.world, 4, `address add ${address} dev lo`);
    }
  }

  /** Starts a task or changes its list. Unless `traits` say otherwise, its service has the same ID. */
  async setTask(id: string, list: string | undefined, traits: Partial<LocalTask> = {}): Promise<void> {
    const nodeAddresses = [...this.ownAddresses, ...OTHER_NODE];
    const edge = { nodeAddresses, proxyPorts: [{ protocol: "tcp", port: PROXY_PORT }] } as const;
    const known = this.#tasks.get(id) ?? { ...CALLER, id, name: id, serviceId: id, serviceName: id };
    const task = { ...known, ...traits, allowTo: list === undefined ? undefined : { list, ...edge } };
    const isFirst = this.#tasks.size === 0;
    this.#tasks.set(id, task);
    await this.host.change({ kind: "task", task });
    if (isFirst) await this.#untilIpv6(id);
  }

  async removeTask(taskId: string): Promise<void> {
    this.#tasks.delete(taskId);
    await this.host.change({ kind: "task-gone", taskId });
  }

  /** Replaces the data plane and the resolver. @param meanwhile runs before the new ones learn of the tasks */
  async restart(how: "stop" | "kill", meanwhile: () => void = () => {}): Promise<void> {
    await (how === "kill" ? this.host.crash() : this.host.restart());
    meanwhile();
    const tasks = [...this.#tasks.values()].map((task) => ({ kind: "task", task }) as const);
    await this.host.change(...tasks, { kind: "restored" });
  }

  flush(): void {
    nft(this.host.host.namespace, "flush ruleset");
  }

  async untilRestored(): Promise<void> {
    await until("the rules are back", () => nft(this.host.host.namespace, "list tables").includes("ip6 tswarm\n"));
    await this.#settled();
  }

  /** Lets a name server in a namespace answer from the site's zone. */
  async serveNames(name: string, address: string): Promise<FakeUpstream> {
    using namespace = openNamespace(name);
    return await FakeUpstream.open(this.t, namespace, address, ({ query: { questions } }) =>
      this.zone(questions[0]!.name.toLowerCase().replace(/\.$/, ""), questions[0]!.type === TYPE.AAAA ? 6 : 4),
    );
  }

  /** Asks the resolver as a task does. @returns all addresses in the answer section, or the name of the error */
  async lookUp(taskId: string, name: string, family: Family): Promise<readonly string[] | string> {
    using namespace = openNamespace(this.host.sandbox(taskId));
    const socket = await openUdpSocket(namespace, { address: "0.0.0.0", port: 0 });
    try {
      const type = family === 4 ? TYPE.A : TYPE.AAAA;
      socket.send(query(name, { type, udpSizeBytes: 1232 }), 53, RESOLVER_ADDRESS);
      const [bytes] = await once(socket, "message", { signal: AbortSignal.timeout(PATIENCE_MS) });
      const { header, answers } = parseMessage(bytes as Buffer);
      if (header.rcode !== RCODE.NOERROR) return Object.entries(RCODE).find(([, code]) => code === header.rcode)![0];
      return answers.flatMap(({ data }) => (data.kind === "address" ? addressText(data.bytes) : []));
    } finally {
      socket.close();
    }
  }

  callOf(taskId: string, to: string, port = 443, protocol: Call["protocol"] = "tcp"): Call {
    return { namespace: this.host.sandbox(taskId), protocol, to, port };
  }

  /** The host has got its IPv6 route after the start of the data plane, which sees that only at its next check. */
  async #untilIpv6(taskId: string): Promise<void> {
    const routes = () => this.#mesh.run(this.host.sandbox(taskId), ["ip", "-6", "route", "show", "default"]);
    await until("the task has an IPv6 route", () => routes() !== "", { intervalMs: 100 });
    await this.#settled();
  }

  /** An empty change ends after the pass that is under way. */
  #settled(): Promise<void> {
    return this.host.change({ kind: "networks", networks: [] });
  }

  async #start(): Promise<void> {
    const { fabric, client } = this.#mesh;
    const { host } = this.host;
    for (const one of fabric.hosts) ip(one.namespace, 6, `address add ${address6(one)}/64 dev eth0 nodad`);
    ip(host.namespace, 4, `route add default via ${client.address}`);
    ip(host.namespace, 6, `route add default via ${address6(client)}`);
    for (const family of [4, 6] as const) ip(this.world, family, `route add local ${WORLD_PREFIXES[family]} dev lo`);
    this.addToWorld(NAME_SERVER, ...OTHER_NODE);
    this.upstream = await this.serveNames(this.world, NAME_SERVER);
    await this.host.change({ kind: "restored" });
  }
}

export function withNameSite(t: ExecutionContext, tag: string, work: (site: NameSite) => Promise<void>): Promise<void> {
  // Each request has its own timeout.
  t.timeout(1_800_000);
  return NameSite.during(tag, work);
}

function addressText(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join(".");
  return new SocketAddress({ family: "ipv6", address: bytes.toString("hex").match(/.{4}/g)!.join(":") }).address;
}
