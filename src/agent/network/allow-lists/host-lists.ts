/** Keeps the host's rules of all allow lists, which stay the same objects until a list or a task with one changes. */
import type { PacketRules } from "../../../../netns/packet-filter/rules.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { LastResult } from "../../../async/last-result.js";
import { taskGrants } from "../../../model/network/task-allow-lists.js";
import { guardedPorts } from "../../../model/ports/publish-rows.js";
import type { ServiceRow } from "../../cluster-view.js";
import type { LocalTask } from "../local-task.js";
import { transportProtocol } from "../wanted/virtual-services.js";
import { type ClientRulesInput, clientRules, type Publisher } from "./client-rules.js";
import { type Caller, hostDestinationRules } from "./destination-rules.js";
import { type ListSite, nameSetsOf } from "./name-sets.js";

/** A task with an allow list and a link to the gateway bridge. */
export interface ListedTask {
  readonly task: LocalTask;
  readonly address: string;
  readonly hasIpv6: boolean;
  readonly site: ListSite;
}

const knownCallers = new WeakMap<LocalTask, LastResult<Caller | undefined>>();

export interface HostListsInput extends Omit<ClientRulesInput, "publishers"> {
  readonly meshRows: readonly ServiceRow[];
  readonly tasks: readonly ListedTask[];
}

export class HostLists {
  readonly #own = new LastResult<PacketRules>();
  readonly #all = new LastResult<PacketRules>();

  /** Puts the rules of the lists before the host's others. */
  before(others: PacketRules, { meshRows, tasks, ...input }: HostListsInput): PacketRules {
    const rows = meshRows.filter(({ guarded }) => guarded);
    if (rows.length + tasks.length === 0) return others;
    const own = this.#own.get([JSON.stringify(input), ...rows, ...tasks.flatMap(Object.values)], () => [
      ...clientRules({ ...input, publishers: [...rows.map(meshPublisher), ...tasks.flatMap(hostPublisher)] }),
      ...hostDestinationRules(
        input.bridge,
        tasks.flatMap((task) => callerOf(task) ?? []),
      ),
    ]);
    return this.#all.get([own, others], () => [...own, ...others]);
  }
}

export function callerOf({ task, address, hasIpv6, site }: ListedTask): Caller | undefined {
  return getOrAdd(knownCallers, task, () => new LastResult()).get([address, hasIpv6, site], () => {
    const { id: taskId, serviceId, serviceName } = task;
    const grants = taskGrants(task, site.hostAddresses);
    const families = hasIpv6 ? (["ip", "ip6"] as const) : (["ip"] as const);
    const nameSets = nameSetsOf(task, families, site);
    return grants && { serviceId, serviceName, taskId, address, families, grants, nameSets };
  });
}

function meshPublisher(row: ServiceRow): Publisher {
  const ports = guardedPorts(row).map((port) => ({ ...port, protocol: transportProtocol(port.protocol) }));
  return { serviceId: row.serviceId, serviceName: row.name, allowFrom: row.guarded!.allowFrom, ports };
}

function hostPublisher({ task, address }: ListedTask): Publisher[] {
  const { id, serviceId, serviceName, allowFrom, hostPorts } = task;
  return allowFrom === undefined
    ? []
    : [{ serviceId, serviceName, task: { id, address }, allowFrom, ports: hostPorts }];
}
