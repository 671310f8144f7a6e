/**
 * Simulates hosts on one machine: network namespaces that are connected by veth pairs to a bridge in a namespace of its own. The machine's own
 * network is not touched.
 */
import { execFileSync, spawnSync } from "node:child_process";

export interface FabricHost {
  readonly name: string;
  /** The name of its network namespace in /run/netns. */
  readonly namespace: string;
  readonly address: string;
}

export interface FabricOptions {
  /** A tag that makes the names unique on this machine; at most 6 characters of [a-z0-9]. */
  readonly tag: string;
  readonly hosts: readonly string[];
  /** Those of the hosts that are behind a router which drops ICMP errors. They have only IPv4. */
  readonly routed?: readonly string[];
  /** The first three bytes of the hosts' addresses. */
  readonly subnet?: string;
}

/** What a host's firewall refuses. */
export interface Block {
  /** The destination port, for UDP and TCP alike. */
  readonly port: number;
  /** Default: both. */
  readonly direction?: "in" | "out" | "both";
  /** Answers with a reset or "port unreachable", in place of dropping silently. */
  readonly reject?: boolean;
}

/** Ends a fault. */
export type Undo = () => void;

export const VXLAN_PORT = 4789;

const FIRST_HOST = 11;
const LAST_ROUTER = 250;

export class HostFabric {
  readonly hosts: readonly FabricHost[];
  readonly #bridgeNamespace: string;
  /** The namespaces of the routers, by the name of the host behind each. */
  readonly #routers: ReadonlyMap<string, string>;
  readonly #faults = new Set<Undo>();
  #tables = 0;

  private constructor(options: FabricOptions) {
    const subnet = options.subnet ?? "192.168.99";
    this.#bridgeNamespace = `tswx-${options.tag}-net`;
    this.#routers = new Map(options.routed?.map((name) => [name, `tswx-${options.tag}-${name}-router`]));
    this.hosts = options.hosts.map((name, index) => ({
      name,
      namespace: `tswx-${options.tag}-${name}`,
      address: `${subnet}.${FIRST_HOST + index}`,
    }));
  }

  /** Creates the namespaces and links, and removes what an earlier fabric with this tag has left. */
  static create(options: FabricOptions): HostFabric {
    const fabric = new HostFabric(options);
    fabric.remove();
    const bridge = fabric.#bridgeNamespace;
    // A router takes the place of its host on the bridge.
    const hosts = fabric.hosts.map((host, index) => {
      const namespace = fabric.#routers.get(host.name);
      return namespace ? { namespace, address: host.address.replace(/\d+$/, String(LAST_ROUTER - index)) } : host;
    });
    const added = [bridge, ...hosts.map(({ namespace }) => namespace)].map((name) => `netns add ${name}`);
    const joined = hosts.map(
      ({ namespace }, index) => `link add eth0 netns ${namespace} type veth peer name h${index} netns ${bridge}`,
    );
    // The bridge comes first, so that no pair has the same index at both ends: the kernel would take up to a second to notice its carrier.
    ip([], ...added);
    ip(["-n", bridge], "link set lo up", "link add br0 type bridge", "link set br0 up");
    ip([], ...joined);
    ip(["-n", bridge], ...hosts.map((_, index) => `link set h${index} master br0 up`));
    quietBridgeFilter(bridge);
    for (const { namespace, address } of hosts) {
      ip(["-n", namespace], "link set lo up", `addr add ${address}/24 dev eth0`, "link set eth0 up");
    }
    for (const [name, router] of fabric.#routers) putBehind(router, fabric.host(name));
    return fabric;
  }

  host(name: string): FabricHost {
    const host = this.hosts.find((candidate) => candidate.name === name);
    if (!host) throw new Error(`the fabric has no host ${name}`);
    return host;
  }

  /** Disconnects a host from the bridge, as when its cable is pulled: nothing more leaves it, and only its own link loses the carrier. */
  cut(name: string): void {
    ip(["-n", this.#bridgeNamespace], `link set h${this.#number(name)} down`);
  }

  heal(name: string): void {
    ip(["-n", this.#bridgeNamespace], `link set h${this.#number(name)} up`);
  }

  /** Drops all packets from one host to another, but not those in the other direction. This needs nf_tables for bridges. */
  drop(from: string, to: string): Undo {
    return this.#dropOnBridge(`ip saddr ${this.host(from).address} ip daddr ${this.host(to).address}`);
  }

  /** Loses a share of all frames between hosts at random. This needs nf_tables for bridges. @param share above 0, and at most 1 */
  lose(share: number): Undo {
    return this.#dropOnBridge(`numgen random mod 10000 <= ${Math.ceil(share * 10_000) - 1}`);
  }

  /** Closes a port in a host's own firewall, so a program there that sends to it gets EPERM. It uses iptables, which every kernel of the tests has. */
  block(name: string, { port, direction = "both", reject = false }: Block): Undo {
    const chains = { in: ["INPUT -i"], out: ["OUTPUT -o"], both: ["INPUT -i", "OUTPUT -o"] }[direction];
    const rules = chains.flatMap((chain) => [
      `${chain} eth0 -p udp --dport ${port} -j ${reject ? "REJECT" : "DROP"}`,
      `${chain} eth0 -p tcp --dport ${port} -j ${reject ? "REJECT --reject-with tcp-reset" : "DROP"}`,
    ]);
    const change = (verb: "-I" | "-D") => {
      const script = ["*filter", ...rules.map((rule) => `${verb} ${rule}`), "COMMIT\n"].join("\n");
      runIn(this.host(name).namespace, ["iptables-restore", "--wait", "--noflush"], script);
    };
    change("-I");
    return this.#remember(() => change("-D"));
  }

  /** Undoes every {@link drop}, {@link lose} and {@link block}. */
  dropNothing(): void {
    for (const undo of this.#faults) undo();
  }

  #number(name: string): number {
    return this.hosts.indexOf(this.host(name));
  }

  /** Each fault has a table of its own, so that it can be undone alone. */
  #dropOnBridge(match: string): Undo {
    const table = `table bridge fault${++this.#tables}`;
    const nft = (script: string) => runIn(this.#bridgeNamespace, ["nft", script]);
    nft(`${table} { chain forward { type filter hook forward priority 0; ${match} drop; }; }`);
    return this.#remember(() => nft(`delete ${table}`));
  }

  #remember(end: () => void): Undo {
    const undo = () => {
      if (this.#faults.delete(undo)) end();
    };
    this.#faults.add(undo);
    return undo;
  }

  /** Removes the namespaces together with their links. */
  remove(): void {
    for (const namespace of [
      ...this.hosts.map((host) => host.namespace),
      ...this.#routers.values(),
      this.#bridgeNamespace,
    ]) {
      spawnSync("ip", ["netns", "del", namespace], { stdio: "ignore" });
    }
  }
}

/** Returns the command line that runs a command in a network namespace, but in the caller's mount namespace. */
export function inNamespaceCommand(namespace: string, command: readonly string[]): readonly string[] {
  return ["nsenter", `--net=/run/netns/${namespace}`, "--", ...command];
}

/** Creates a host behind a router. That answers ARP for either side, so that nobody needs a route for the other. */
function putBehind(router: string, { namespace, address }: FabricHost): void {
  ip([], `netns add ${namespace}`, `link add eth0 netns ${namespace} type veth peer name eth1 netns ${router}`);
  ip(["-n", namespace], "link set lo up", `addr add ${address}/24 dev eth0`, "link set eth0 up");
  ip(["-n", router], "link set eth1 up", `route add ${address} dev eth1`);
  const script = `cd /proc/sys/net/ipv4
    echo 1 >ip_forward; echo 1 >conf/all/proxy_arp; echo 0 >neigh/eth0/proxy_delay; echo 0 >neigh/eth1/proxy_delay
    iptables --wait -t mangle -A POSTROUTING -p icmp --icmp-type destination-unreachable -j DROP`;
  runIn(router, ["sh", "-ec", script]);
}

function runIn(namespace: string, command: readonly string[], input?: string): void {
  const [program, ...args] = inNamespaceCommand(namespace, command);
  execFileSync(program!, args, { input, stdio: ["pipe", "ignore", "pipe"] });
}

/** Runs several commands of ip(8) in one process, in their order. */
function ip(flags: readonly string[], ...commands: readonly string[]): void {
  execFileSync("ip", [...flags, "-batch", "-"], { input: commands.join("\n"), stdio: ["pipe", "ignore", "pipe"] });
}

/**
 * If br_netfilter is loaded, bridged frames of the fabric would pass the packet filter, so that is turned off. Without the module there is no such
 * file.
 */
function quietBridgeFilter(namespace: string): void {
  const file = "/proc/sys/net/bridge/bridge-nf-call-iptables";
  spawnSync("nsenter", [`--net=/run/netns/${namespace}`, "--", "sh", "-c", `[ ! -e ${file} ] || echo 0 >${file}`]);
}
