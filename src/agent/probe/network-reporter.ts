/** Runs the periodic checks of a node's network, and assembles its part of the node's report. */
import type { ClosedPort, HostSocket, PathLoss } from "../../api/generated/tswarm/v1/network_report.js";
import type { HealthReport } from "../../api/generated/tswarm/v1/node_reports.js";
import { everyTick } from "../../async/shared-tick.js";
import type { NameServer } from "../dns/name-server.js";
import type { PathSources } from "../gossip/paths/paths.js";
import type { DataPlaneClient } from "../network/data-plane/data-plane-client.js";
import { INGRESS_SANDBOX } from "../network/wanted/node-wanted.js";
import { BlackHoles } from "./black-holes.js";
import { KernelTables } from "./kernel-tables.js";
import type { MembersView } from "./members.js";
import { routeFaults } from "./routes/host-routes.js";
import { TcpLosses } from "./tcp-losses.js";

export interface NetworkReporterOptions {
  readonly nodeId: string;
  /** The host's interface that carries the tunnels. */
  readonly linkName: string;
  /** Returns the addresses on the gateway bridge by sandbox id. */
  readonly gatewayAddresses: () => Readonly<Record<string, string>>;
  readonly names: Pick<NameServer, "upstreams" | "missedNames" | "ambiguousNames">;
  readonly dataPlane: Pick<DataPlaneClient, "forwarding">;
  readonly network: Pick<PathSources, "networks" | "tasks">;
  readonly endpoints: () => PathSources["endpoints"];
  readonly members: () => MembersView;
  readonly relayOpenings: () => readonly ClosedPort[];
  readonly takenSockets: () => HostSocket[];
}

const CHECK_INTERVAL_MS = 10_000;
/** A node contacts a missing member at least every 20 s, so it has tried twice in this time. */
const GOSSIP_GRACE_MS = 45_000;
const MAX_MISSING = 256;
const MAX_LOSSES = 256;
const MAX_OPENINGS = 64;

export class NetworkReporter {
  readonly #options: NetworkReporterOptions;
  readonly #holes: BlackHoles;
  readonly #tcpLosses: TcpLosses;
  readonly #tables: KernelTables;
  #stop: (() => void) | undefined;
  #checking: Promise<void> | undefined;
  #unchecked: readonly string[] = [];

  constructor(options: NetworkReporterOptions) {
    const { nodeId, linkName, network, endpoints } = options;
    const sources = () => ({ nodeId, endpoints: endpoints(), networks: network.networks, tasks: network.tasks });
    this.#options = options;
    this.#holes = new BlackHoles(sources, options.members, linkName);
    this.#tcpLosses = new TcpLosses(sources, linkName);
    this.#tables = new KernelTables(nodeId, options.gatewayAddresses);
  }

  start(): void {
    this.#stop = everyTick(CHECK_INTERVAL_MS, () => {
      this.#checking ??= this.#check();
    });
  }

  stop(): void {
    this.#stop?.();
  }

  report(): Partial<HealthReport> {
    const { names, dataPlane, members } = this.#options;
    const { blockedBy = "", hasLostRules, closedPorts = [], error } = dataPlane.forwarding;
    const view = members();
    const routes = routeFaults();
    const network = {
      routeFaults: routes.faults,
      closedPorts: [...closedPorts],
      relayOpenings: { all: this.#options.relayOpenings().slice(0, MAX_OPENINGS) },
      takenSockets: { all: this.#options.takenSockets() },
      losses: pathLosses(view),
      ambiguousNames: names.ambiguousNames(),
      nameServers: names.upstreams.report(),
      missedNames: names.missedNames(),
      blackHoles: this.#holes.report(),
      tcpLosses: this.#tcpLosses.report(),
      ...this.#tables.report(),
      forwardingBlockedBy: blockedBy,
      ...(hasLostRules && { hasLostRules }),
      gossipMissingNodeIds: missingMembers(view),
    };
    const unread = [error && `the host's firewall: ${error}`, routes.error && `the host's routes: ${routes.error}`];
    return { network, unchecked: [...this.#unchecked, ...unread.flatMap((one) => one || [])] };
  }

  async #check(): Promise<void> {
    const { names, network } = this.#options;
    const sandboxIds = [INGRESS_SANDBOX, ...network.tasks.map(({ id }) => id)];
    const checkTables = async () => this.#tables.check(sandboxIds, performance.now());
    const failures = await Promise.all([
      checkTables().catch(({ message }: Error) => `the kernel's network tables: ${message}`),
      names.upstreams.check().catch(({ message }: Error) => `the name servers: ${message}`),
      this.#holes.check(),
      this.#tcpLosses.check(),
    ]);
    this.#unchecked = failures.filter((failure) => typeof failure === "string");
    this.#checking = undefined;
  }
}

function pathLosses({ paths }: MembersView): PathLoss[] {
  return paths
    .flatMap(({ nodeId: peerId, kind, loss }) => (loss ? { peerId, kind, ...loss } : []))
    .sort((a, b) => b.lost - a.lost)
    .slice(0, MAX_LOSSES);
}

/** Returns the nodes whose tunnels have answered for a while, in which gossip has not heard of them. The function is pure. */
function missingMembers({ problem, members, paths }: MembersView): string[] {
  if (problem !== undefined) return [];
  const heard = new Set(
    members.flatMap((one) => (one.state === "alive" || one.ageMs < GOSSIP_GRACE_MS ? one.name : [])),
  );
  const steady = paths.filter(({ state, ageMs }) => state === "reachable" && ageMs >= GOSSIP_GRACE_MS);
  return [...new Set(steady.map(({ nodeId }) => nodeId))].filter((id) => !heard.has(id)).slice(0, MAX_MISSING);
}
