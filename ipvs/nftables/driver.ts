/** Balances load with nf_tables: each namespace has one table per address family, and each change is one transaction. */
import { type NftSocket, NftTransactionError } from "../../native-bindings/nftables/socket.js";
import { endStaleFlows, tracksConnections } from "../connection-table.js";
import { settingDrift } from "../drift-parts.js";
import { LoadBalancerWriteError } from "../errors.js";
import { hasIpv6 } from "../family.js";
import {
  countFlows,
  type FlowEnds,
  type FlowRules,
  flowRulesOfChanges,
  flowRulesOfResync,
  withoutUncalled,
} from "../flows.js";
import { KernelSockets } from "../kernel-sockets.js";
import type {
  Algorithm,
  ApplyResult,
  DestinationDrift,
  DriverFeatures,
  LoadBalancer,
  VirtualService,
} from "../load-balancer.js";
import { hasChanges, type ServiceChanges, serviceChanges, sidesOf } from "../service-changes.js";
import { differingSysctls, familySettings, setSysctls } from "../sysctl.js";
import { validateChanges } from "../validation.js";
import { hasRoutes, planRoutes, readRoutes, removeRoutes, wantedRoutes, writeRoutes } from "../virtual-routes.js";
import { NftablesCounter } from "./counter.js";
import { tableDrift, untouchedDrift } from "./drift.js";
import {
  type KernelTables,
  type KnownTables,
  planChange,
  planClear,
  planResync,
  shardsAfter,
} from "./family-tables.js";
import { readTable } from "./kernel-table.js";
import { LAYOUTS } from "./layout.js";
import { countWrites, orderedSteps, type Step } from "./steps.js";
import type { TableChange } from "./table-plan.js";
import type { ServiceState } from "./table-state.js";
import { commitTables } from "./transaction.js";

/** The kernel's known state, which is valid as long as no other program writes to it. */
interface CachedState extends KnownTables {
  /** Generation of the namespace's ruleset at that time. */
  readonly generation: number;
  readonly rows: Map<number, ServiceState["slots"]>;
}

export class NftablesLoadBalancer implements LoadBalancer {
  readonly name = "nftables";
  readonly balancesIpv6: boolean;
  readonly algorithms: readonly Algorithm[];
  readonly counter = new NftablesCounter();
  #known: CachedState | undefined;

  constructor({ balancesIpv6, algorithms = ["round-robin", "source-hash"] }: DriverFeatures) {
    this.algorithms = algorithms;
    this.balancesIpv6 = balancesIpv6;
  }

  /**
   * Writes what differs from the last apply. The ruleset's generation tells whether another program has written to the
   * namespace's nf_tables since then; if so, or after a drift that {@link observe} found, the kernel's state is read first.
   * @throws WantedServiceError before anything is written, LoadBalancerWriteError when the kernel refuses
   */
  apply(wanted: readonly VirtualService[]): ApplyResult {
    using kernel = new KernelSockets();
    const known = this.#known;
    if (known && known.generation === kernel.nft.generation()) {
      const changes = serviceChanges(known.services, wanted);
      if (!hasChanges(changes)) {
        this.#known = { ...known, services: wanted };
        return { changed: 0 };
      }
      validateChanges(changes, wanted, this);
      return { changed: this.#change(kernel, known, changes, wanted) };
    }
    validateChanges({ removed: [], added: wanted, changed: [] }, wanted, this);
    return { changed: this.#resync(kernel, wanted) };
  }

  observe(wanted: readonly VirtualService[]): readonly DestinationDrift[] {
    using kernel = new KernelSockets();
    const untouched = this.#isUntouched(kernel, wanted);
    const routes = readRoutes(kernel.route);
    const connections = countFlows(wanted.length > 0 ? trackedEnds(kernel) : []);
    const drifts = untouched
      ? untouchedDrift(wanted, { routes, connections })
      : tableDrift(wanted, { tables: readTables(kernel.nft), routes, connections });
    if (wanted.length > 0) drifts.push(...settingDrift(differingSysctls(familySettings(wanted))));
    if (drifts.some(({ state }) => state !== "present")) this.#known = undefined;
    return drifts;
  }

  confirm(wanted: readonly VirtualService[], some: readonly VirtualService[]): readonly DestinationDrift[] | undefined {
    using kernel = new KernelSockets();
    const routes = wantedRoutes(some);
    if (!this.#isUntouched(kernel, wanted) || !hasRoutes(kernel.route, routes)) return undefined;
    const called = this.counter.calledAddresses(kernel);
    const mayBeCalled = some.some(({ virtual }) => !virtual || !called || called.has(virtual.address));
    return untouchedDrift(some, { routes, connections: countFlows(mayBeCalled ? trackedEnds(kernel) : []) });
  }

  clear(): void {
    using kernel = new KernelSockets();
    this.#known = undefined;
    const found = readTables(kernel.nft);
    const routes = readRoutes(kernel.route);
    const removal = { remove: [...routes.keys()], write: [] };
    const flows = flowRulesOfResync([], routes.keys(), publishedPorts(found));
    this.#execute(kernel, orderedSteps(removal, planClear(found), flows));
    this.counter.clear(kernel.nft);
  }

  /** Returns whether the tables were last written with these services, and by this driver. */
  #isUntouched(kernel: KernelSockets, wanted: readonly VirtualService[]): boolean {
    const known = this.#known;
    return known?.generation === kernel.nft.generation() && !hasChanges(serviceChanges(known.services, wanted));
  }

  /** Applies changes to the kernel's known state. */
  #change(
    kernel: KernelSockets,
    known: CachedState,
    changes: ServiceChanges,
    wanted: readonly VirtualService[],
  ): number {
    const { before, after } = sidesOf(changes);
    const tables = planChange(changes, known, wanted);
    const routes = planRoutes(wantedRoutes(before), wantedRoutes(after));
    const steps = orderedSteps(routes, tables, flowRulesOfChanges(changes));
    this.#known = undefined;
    const settings = hasIpv6(after) ? setSysctls(familySettings(after)) : 0;
    let changed: number;
    try {
      changed = this.#execute(kernel, steps);
    } catch (error) {
      // Another program wrote between the reading of the generation and the transaction.
      if (error instanceof LoadBalancerWriteError && error.cause instanceof NftTransactionError) {
        return this.#resync(kernel, wanted);
      }
      throw error;
    }
    for (const { mark } of before) known.rows.delete(mark);
    this.#remember({ ...known, services: wanted }, tables);
    return settings + changed;
  }

  /** Reads the kernel's state and applies what differs from it. */
  #resync(kernel: KernelSockets, wanted: readonly VirtualService[]): number {
    this.#known = undefined;
    this.counter.forgetCalls();
    const settings = setSysctls(familySettings(wanted));
    const generation = kernel.nft.generation();
    const found = readTables(kernel.nft);
    const routes = readRoutes(kernel.route);
    const tables = planResync(found, wanted);
    const flows = flowRulesOfResync(wanted, routes.keys(), publishedPorts(found));
    const changed = this.#execute(kernel, orderedSteps(planRoutes(routes, wantedRoutes(wanted)), tables, flows));
    const shards = { ip: found.ip.shards, ip6: found.ip6.shards };
    this.#remember({ services: wanted, generation, shards, rows: new Map() }, tables);
    return settings + changed;
  }

  /**
   * Carries out the steps. When the kernel refuses a route, the remaining steps are still tried; when it refuses a transaction,
   * they are not, since the transaction changed nothing.
   * @returns the number of kernel objects written
   */
  #execute(kernel: KernelSockets, steps: readonly Step[]): number {
    const refusals: string[] = [];
    let ended = 0;
    for (const step of steps) {
      if (step.kind === "remove-routes") refusals.push(...removeRoutes(kernel.route, step.addresses));
      else if (step.kind === "commit-tables") commitTables(kernel.nft, step.tables, this.name);
      else if (step.kind === "end-flows") ended += this.#endFlows(kernel, step.rules);
      else refusals.push(...writeRoutes(kernel.route, step.routes));
    }
    if (refusals.length > 0) throw new LoadBalancerWriteError(this.name, refusals);
    return countWrites(steps) + ended;
  }

  /** Most namespaces have connections, but not to the service that has changed. They are spared the walk over the kernel's table. */
  #endFlows(kernel: KernelSockets, rules: FlowRules): number {
    return endStaleFlows(
      withoutUncalled(rules, () => this.counter.calledAddresses(kernel)),
      kernel,
    );
  }

  /**
   * Remembers the kernel's state. Each transaction adds one to the generation, so it will not match if another program has committed one meanwhile.
   * @param state has the new services, and the rest as it was before the transaction
   */
  #remember({ services, generation, shards, rows }: CachedState, tables: readonly TableChange[]): void {
    for (const table of tables) for (const [mark, { slots }] of table.services ?? []) rows.set(mark, slots);
    const own = tables.some(({ operations }) => operations.length > 0) ? 1 : 0;
    this.#known = { services, generation: generation + own, shards: shardsAfter(shards, tables), rows };
  }
}

function readTables(nft: NftSocket): KernelTables {
  return { ip: readTable(nft, LAYOUTS.ip), ip6: readTable(nft, LAYOUTS.ip6) };
}

function publishedPorts(found: KernelTables): string[] {
  return Object.values(found).flatMap(({ state }) => [...state.publishedServices.keys()]);
}

/** A busy sandbox has hundreds of thousands of connections, so only their ends are read. */
function trackedEnds(kernel: KernelSockets): readonly FlowEnds[] {
  const flows: FlowEnds[] = [];
  if (tracksConnections()) kernel.connections.scan((flow) => flows.push(flow));
  return flows;
}
