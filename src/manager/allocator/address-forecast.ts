/** Predicts which networks a deployment leaves short of addresses. The module is pure. */
import type { Network, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { CheckAddressesRequest } from "../../api/generated/tswarm/v1/planner.js";
import { getOrAdd } from "../../async/get-or-add.js";
import {
  addressesToUpdate,
  adviceFor,
  freeAddresses,
  isNearlyFull,
  lackText,
  type UpdateNeed,
} from "../../model/network/address-pressure.js";
import { addressUseOf, addressUseText, countHeld, scarcest } from "../../model/network/address-use.js";
import { nodeLocalDriver } from "../../model/network/node-local-networks.js";
import type { StoreReader } from "../../store/tables.js";
import { isWanted } from "../task-rules/task-life.js";
import { capacityOf, plannedNetworkIds, taskCount } from "./address-shortage.js";
import { virtualIpNetworkIds } from "./wanted-endpoint.js";

/** What the planned services need of one network. */
interface Demand {
  addresses: number;
  /** The update of each service by itself. */
  readonly updates: (UpdateNeed & { readonly isNow: boolean })[];
}

/** Returns a warning for each network of the services that gets nearly full, or too full for a rolling update. */
export function addressWarnings(read: StoreReader, request: CheckAddressesRequest): readonly string[] {
  const replanned = new Set([...request.services.map(({ id }) => id), ...request.removedServiceIds]);
  const held = countHeld({
    // A task that is no longer wanted, as on a lost node, holds its address beside its replacement.
    tasks: read.all("task").filter((task) => !replanned.has(task.serviceId) || !isWanted(task)),
    nodes: read.all("node"),
    services: read.all("service").filter(({ id }) => !replanned.has(id)),
  });
  return [...demandsOf(read, request.services, new Set(request.updatedServiceIds))].flatMap(([id, demand]) => {
    const network: Network | undefined = read.get("network", id) ?? request.networks.find((one) => one.id === id);
    if (!network || nodeLocalDriver(network) !== undefined) return [];
    const others = scarcest(addressUseOf(network, held)) ?? { family: 4, used: 0, limit: capacityOf(read, network) };
    const use = { ...others, used: others.used + demand.addresses };
    // The check of the changes names the tasks that get no address at all.
    if (use.used > use.limit) return [];
    const need = largestNeed(demand);
    const name = network.spec?.annotations?.name;
    const outlook = `will use ${addressUseText(use)}; ${adviceFor(network)}`;
    if (need && need.addresses > freeAddresses(use))
      return `network ${name} has too few free addresses for an update; ${lackText(need, use)}; after this deployment, the network ${outlook}`;
    return isNearlyFull(use) ? `network ${name} ${outlook}` : [];
  });
}

function demandsOf(
  read: StoreReader,
  services: readonly Service[],
  updatedIds: ReadonlySet<string>,
): ReadonlyMap<string, Demand> {
  const ingressId = read.all("network").find(({ spec }) => spec?.ingress)?.id;
  const demands = new Map<string, Demand>();
  const demandOn = (id: string): Demand => getOrAdd(demands, id, () => ({ addresses: 0, updates: [] }));
  for (const service of services) {
    const tasks = taskCount(read, service);
    const addresses = addressesToUpdate(service.spec, tasks);
    const update = { services: [service.spec?.annotations?.name ?? ""], addresses, isNow: updatedIds.has(service.id) };
    for (const id of virtualIpNetworkIds(service, ingressId)) demandOn(id).addresses++;
    for (const id of plannedNetworkIds(service, ingressId)) {
      demandOn(id).addresses += tasks;
      if (addresses > 0) demandOn(id).updates.push(update);
    }
  }
  return demands;
}

/** The services that the deployment updates need their addresses together; any other may be updated by itself later. */
function largestNeed({ updates }: Demand): UpdateNeed | undefined {
  const now = updates.filter(({ isNow }) => isNow);
  const together = {
    services: now.flatMap(({ services }) => services),
    addresses: now.reduce((sum, { addresses }) => sum + addresses, 0),
  };
  return [together, ...updates].sort((a, b) => b.addresses - a.addresses)[0];
}
