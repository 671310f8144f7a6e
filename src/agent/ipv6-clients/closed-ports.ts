/** Keeps the relay from serving the ports that the host's rules close to IPv4 strangers. A port with a list of clients follows that list. */
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { attempt } from "../../async/attempt.js";
import type { JudgedPorts, RelayClosure, RelayedPort } from "../../firewall/relay-closures.js";
import type { Log } from "../../log/log.js";
import { isListed } from "../../model/network/address.js";
import type { TransportPort } from "../../model/network/allow-lists.js";
import { portClients } from "../../model/network/task-allow-lists.js";
import { portRanges } from "../../model/ports/port-ranges.js";
import { type RowPort, rowPorts } from "../../model/ports/publish-rows.js";
import type { ClusterView } from "../cluster-view.js";
import type { DataPlaneClient } from "../network/data-plane/data-plane-client.js";
import type { LocalTask } from "../network/local-task.js";
import { transportProtocol } from "../network/wanted/virtual-services.js";
import { readStateFile, replaceStateFileSync } from "../state-file.js";
import type { ClientList } from "./client-lists.js";

/** Clients with unique local and link-local addresses are no strangers. */
const NEIGHBOURS = ["fc00::/7", "fe80::/10"];

export interface ClosedPortsOptions {
  readonly dataPlane: Pick<DataPlaneClient, "watchRelayed">;
  readonly stateDir: string;
  readonly log: Log;
}

export class ClosedPorts {
  readonly #options: ClosedPortsOptions;
  readonly #file: string;
  #ports: readonly RelayedPort[] = [];
  #closures: readonly RelayClosure[] = [];
  #lists: readonly ClientList[] = [];
  /** The ports that release 0.7.0 relayed past the rules. Each stays open until the rules open it, or it is unpublished or gets a list. */
  #kept: readonly string[] | undefined;
  #pending: Promise<void> | undefined;

  constructor(options: ClosedPortsOptions) {
    this.#options = options;
    this.#file = join(options.stateDir, "network", "relay-openings.json");
  }

  /** The relay's lists for the closed ports. */
  get lists(): readonly ClientList[] {
    return this.#lists;
  }

  /** Set while the rules are read for a new port, at which the relay must not listen yet. */
  get pending(): Promise<void> | undefined {
    return this.#pending;
  }

  /** The ports at which the relay still lets clients past the rules. */
  get openings(): readonly RelayClosure[] {
    return this.#closures.filter((one) => this.#kept?.includes(keyOf(one)));
  }

  /** Returns the rule for whose sake the relay closes a port. @param client absent for a stranger */
  ruleAgainst(
    { protocol, port }: { readonly protocol: string; readonly port: number },
    client?: string,
  ): string | undefined {
    const closure = this.#enforced().find(
      (one) => one.protocol === protocol && port >= one.port && port < one.port + one.count,
    );
    return closure && (closure.isForAll || !client || !isListed(client, NEIGHBOURS)) ? closure.blockedBy : undefined;
  }

  /** Watches the rules for these ports. The first call must have those that the node's last agent has left. */
  follow(ports: readonly RelayedPort[]): void {
    if (!this.#kept) this.#load(ports);
    if (isDeepStrictEqual(ports, this.#ports)) return;
    const known = new Set(this.#ports.map((one) => JSON.stringify(one)));
    const gone = new Set(this.#ports.map(keyOf)).difference(new Set(ports.map(keyOf)));
    this.#ports = ports;
    this.#keep(this.#kept!.filter((key) => !gone.has(key)));
    const { dataPlane } = this.#options;
    // The agent ends if its data plane has failed.
    const judged = dataPlane.watchRelayed(ports, (found) => this.#take(found)).catch(() => {});
    if (ports.every((one) => known.has(JSON.stringify(one)))) return;
    const pending = judged.then(() => {
      if (this.#pending === pending) this.#pending = undefined;
    });
    this.#pending = pending;
  }

  #load(ports: readonly RelayedPort[]): void {
    const read = () => readStateFile(this.#file, (text) => (JSON.parse(text.toString()) as string[]).map(String));
    let isDamaged = true;
    attempt(() => {
      this.#kept = read();
      isDamaged = false;
    });
    // COMPAT(0.7.0): it has left ports and no file. The first reading of the rules drops the ports that they leave open.
    if (!this.#kept) this.#keep(isDamaged ? [] : ports.map(keyOf));
  }

  #take({ ports, closures }: JudgedPorts): void {
    const before = new Set(this.#enforced().map(keyOf));
    const open = new Set(ports.map(keyOf)).difference(new Set(closures.map(keyOf)));
    this.#closures = closures;
    this.#keep(this.#kept!.filter((key) => !open.has(key)));
    const enforced = this.#enforced();
    this.#lists = enforced.map(({ protocol, port, count, isForAll }) => ({
      allowFrom: isForAll ? "none" : NEIGHBOURS.join(),
      ports: Array.from({ length: count }, (_, offset) => ({ protocol, port: port + offset })),
    }));
    for (const one of enforced.filter((closure) => !before.has(keyOf(closure))))
      this.#options.log(`port ${keyOf(one)} is closed to IPv6 strangers too, because of ${one.blockedBy}`);
  }

  #enforced(): readonly RelayClosure[] {
    return this.#closures.filter((one) => !this.#kept?.includes(keyOf(one)));
  }

  #keep(keys: readonly string[]): void {
    if (isDeepStrictEqual(keys, this.#kept)) return;
    this.#kept = keys;
    try {
      replaceStateFileSync(this.#file, JSON.stringify(keys));
    } catch (error) {
      this.#options.log(`cannot write ${this.#file}: ${(error as Error).message}`, "warning");
    }
  }
}

/** Returns the relayed ports about whose clients no list says anything. Pure. */
export function unlistedPorts({ services }: ClusterView, tasks: readonly LocalTask[]): readonly RelayedPort[] {
  const ofMesh = [...services.values()]
    .flatMap((row) => portRanges(rowPorts(row).filter(({ allowFrom }) => allowFrom === undefined)))
    .map((one) => ({ ...one, targetPort: one.publishedPort }));
  const ofTasks = tasks.flatMap(({ hostPorts, allowFrom }) => {
    const clientsOf = portClients(allowFrom);
    const isUnlisted = (port: TransportPort) => clientsOf(port) === undefined;
    return portRanges(
      hostPorts.filter(
        ({ protocol, publishedPort: port, hostAddress }) => !hostAddress && isUnlisted({ protocol, port }),
      ),
    );
  });
  return [...ofMesh, ...ofTasks].flatMap(relayedPort);
}

function relayedPort(one: Omit<RowPort, "name"> & { readonly count: number }): RelayedPort | [] {
  const { publishedPort: port, count, targetPort, addresses } = one;
  const protocol = transportProtocol(one.protocol);
  return protocol === "sctp" ? [] : { protocol, port, count, targetPort, addresses };
}

function keyOf({ port, protocol }: RelayedPort): string {
  return `${port}/${protocol}`;
}
