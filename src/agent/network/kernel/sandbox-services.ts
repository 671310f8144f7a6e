/** The services that one sandbox balances, and the driver that programs them. */
import { applyWithAborts } from "../../../../ipvs/aborts.js";
import type { LoadBalancer, VirtualService } from "../../../../ipvs/load-balancer.js";
import { hasChanges, serviceChanges } from "../../../../ipvs/service-changes.js";
import { LastResult } from "../../../async/last-result.js";
import { portRanges, publishedText } from "../../../model/ports/port-ranges.js";
import type { ServiceRow } from "../../cluster-view.js";
import type { DirectPaths } from "../direct/direct-paths.js";
import { withoutDirect } from "../direct/direct-plan.js";
import { type RowTable, serviceKey } from "../rows/row-table.js";
import { withAlgorithm } from "../wanted/algorithms.js";
import { withClosed } from "../wanted/closed-frontends.js";
import { isBalancedNatively } from "../wanted/native-ports.js";
import type { ServiceMarks } from "../wanted/service-marks.js";
import {
  clientService,
  key6Of,
  meshService,
  NamespaceServices,
  type SharedDestinations,
} from "../wanted/virtual-services.js";

export interface SandboxServicesOptions {
  readonly balancer: LoadBalancer | undefined;
  /** The sandbox's own bare address on each network whose services it calls by virtual address, by network id. */
  readonly sources: ReadonlyMap<string, string>;
  /** The sandbox's own IPv6 address on each network where the driver balances IPv6, by network id. */
  readonly sources6: ReadonlyMap<string, string>;
  /** The ingress network, set only in the ingress sandbox, which serves that network's services by published port. */
  readonly meshNetworkId: string | undefined;
  /** Whether the ingress sandbox has IPv6 now, and a driver that balances it. */
  readonly balancesNativePorts?: () => boolean;
  /** Returns the node's direct paths, which the ingress sandbox leaves to the host. */
  readonly direct?: () => DirectPaths;
  readonly marks: ServiceMarks;
  readonly shared: SharedDestinations;
  readonly rows: RowTable;
  /** The addresses and ports that only keep their open connections. */
  readonly closed?: ReadonlyMap<string, ServiceRow>;
}

export class SandboxServices {
  readonly #options: SandboxServicesOptions;
  readonly #services: NamespaceServices;
  readonly #list = new LastResult<readonly VirtualService[]>();
  /** What is left of each service for the ingress sandbox. A service is built again when its direct path changes. */
  readonly #rests = new WeakMap<VirtualService, readonly VirtualService[]>();
  /** The list that the driver was given last. */
  #applied: readonly VirtualService[] | undefined;
  #hasFailed = false;

  constructor(options: SandboxServicesOptions) {
    this.#options = options;
    this.#services = new NamespaceServices(
      (row) => withAlgorithm(this.#make(row), row, options.balancer?.algorithms),
      options.sources6.size === 0 && options.meshNetworkId === undefined
        ? undefined
        : (row) => withAlgorithm(this.#make6(row), row, options.balancer?.algorithms),
    );
  }

  get balancer(): LoadBalancer | undefined {
    return this.#options.balancer;
  }

  get list(): readonly VirtualService[] {
    const { list } = this.#services;
    const { meshNetworkId, marks } = this.#options;
    return this.#list.get([list], () => {
      const open = meshNetworkId === undefined ? list : list.flatMap((service) => this.#restOf(service));
      return withClosed(open, this.#closedServices(), (id) => marks.of(id));
    });
  }

  concerns(networkIds: ReadonlySet<string>): boolean {
    const { sources, meshNetworkId } = this.#options;
    if (meshNetworkId !== undefined && networkIds.has(meshNetworkId)) return true;
    for (const id of sources.keys()) if (networkIds.has(id)) return true;
    return false;
  }

  rebuild(): void {
    const { rows } = this.#options;
    this.#services.rebuild(this.#networkIds().flatMap((id) => [...rows.servicesOf(id).values()]));
  }

  /** Updates the services with these keys. @returns whether there is something to apply */
  update(keys: ReadonlySet<string>): boolean {
    const networkIds = new Set(this.#networkIds());
    const own = [...keys].filter((key) => networkIds.has(key.slice(key.indexOf("/") + 1)));
    if (own.length === 0) return false;
    this.#services.update(own, this.#options.rows);
    // A task that is only connected is no backend yet.
    if (this.#hasFailed || !this.#applied || hasChanges(serviceChanges(this.#applied, this.list))) return true;
    this.#applied = this.list;
    return false;
  }

  /** Writes what changed. The thread must be inside the sandbox. @returns the number of objects written */
  apply(): number {
    const { balancer, list } = this;
    const apply = () => (balancer ? applyWithAborts(balancer, this.#applied ?? [], list) : 0);
    this.#hasFailed = true;
    const changed = balancer?.counter ? balancer.counter.around(list, apply) : apply();
    this.#hasFailed = false;
    this.#applied = list;
    return changed;
  }

  /** Writes the services of a sandbox that is new or has changed. The thread must be inside the sandbox. */
  establish(): void {
    if (this.list.length > 0) this.apply();
    else this.heal();
  }

  /** Compares the kernel's state and repairs it. The thread must be inside the sandbox. @returns the number of objects repaired */
  heal(): number {
    const { balancer } = this.#options;
    if (!balancer) return 0;
    const drifted = balancer.observe(this.list).some((item) => item.state !== "present");
    if (drifted) return this.apply();
    // A backend of weight 0 may be in no table, so its removal shows no drift; but its connections have to end.
    if (this.list.length > 0 && this.list !== this.#applied) this.apply();
    return 0;
  }

  #closedServices(): readonly VirtualService[] {
    const { closed, balancer } = this.#options;
    return [...(closed?.values() ?? [])].flatMap((row) =>
      [this.#make(row), this.#make6(row)].flatMap((one) => withAlgorithm(one, row, balancer?.algorithms) ?? []),
    );
  }

  #restOf(service: VirtualService): readonly VirtualService[] {
    const { direct, marks } = this.#options;
    const path = direct?.().get(service.id);
    const rest = this.#rests.get(service) ?? (path ? withoutDirect(service, path, (id) => marks.of(id)) : [service]);
    this.#rests.set(service, rest);
    return rest;
  }

  #networkIds(): readonly string[] {
    const { sources, meshNetworkId } = this.#options;
    return meshNetworkId === undefined ? [...sources.keys()] : [...sources.keys(), meshNetworkId];
  }

  #make(row: ServiceRow): VirtualService | undefined {
    const { sources, meshNetworkId, marks, shared } = this.#options;
    const key = serviceKey(row);
    if (row.networkId === meshNetworkId) return meshService(row, marks.of(key), shared.of(key));
    const sourceAddress = sources.get(row.networkId);
    if (sourceAddress === undefined) return undefined;
    const backends = shared.seenFrom(sourceAddress, key, "address");
    return clientService(key, marks.of(key), { address: row.virtualAddress, sourceAddress }, backends);
  }

  #make6(row: ServiceRow): VirtualService | undefined {
    const { sources6, meshNetworkId, balancesNativePorts, marks, shared, rows } = this.#options;
    const key = serviceKey(row);
    const id = key6Of(key);
    if (row.networkId === meshNetworkId) {
      const service =
        balancesNativePorts?.() && isBalancedNatively(row, rows) && meshService(row, marks.of(id), shared.of6(key));
      return service ? { ...service, id, family: "ip6" } : undefined;
    }
    const sourceAddress = sources6.get(row.networkId);
    // A service without a virtual IPv6 address needs no mark for it either.
    if (sourceAddress === undefined || row.virtualAddress6 === "") return undefined;
    const backends = shared.seenFrom(sourceAddress, key, "address6");
    return clientService(id, marks.of(id), { address: row.virtualAddress6, sourceAddress }, backends);
  }
}

export function describeServices(services: readonly VirtualService[]): string {
  const each = services.map(({ virtual, published, destinations }) => {
    const ports = portRanges(
      published.map(({ protocol, port }) => ({ protocol, publishedPort: port, targetPort: port })),
    );
    const frontends = [
      virtual?.address ?? [],
      ...ports.map((port) => `${publishedText(port)}/${port.protocol}`),
    ].flat();
    return `${frontends.join(" ")} backends=${destinations.length}`;
  });
  return each.join(", ") || "no services";
}
