/**
 * Resolves names on macvlan and ipvlan networks. Each engine hands out the addresses there by itself, so a task finds only
 * those on its own node, and whether they are healthy or not, as in Docker. The module is pure.
 */
import { nameKey } from "./name.js";
import { isAddress, type NameRecords, recordSet } from "./record-set.js";
import { TASK_TTL_SECONDS } from "./zone.js";

export interface LanNetwork {
  readonly id: string;
  readonly name: string;
  /** The aliases of the task's service on it. */
  readonly aliases: readonly string[];
}

export interface LanTask {
  readonly name: string;
  readonly hostname: string;
  readonly serviceName?: string;
  readonly stack?: string;
  readonly lan?: { readonly networks?: readonly LanNetwork[] };
  /** Its addresses of either family by the ids of those networks, while its container runs. */
  readonly lanAddresses?: Readonly<Record<string, readonly string[]>>;
}

/**
 * Looks up `NAME` or `NAME.NETWORK` on the asker's networks, in their order.
 * @param tasks those of the node
 */
export function lookUpInLan(key: string, asker: LanTask, tasks: readonly LanTask[]): NameRecords | undefined {
  for (const { id, name } of asker.lan?.networks ?? []) {
    const isMeant = (one: string) => key === nameKey(one) || key === nameKey(`${one}.${name}`);
    const named = tasks.filter((task) => namesOf(task, id, asker).some(isMeant));
    const addresses = named.flatMap(({ lanAddresses }) => lanAddresses?.[id] ?? []);
    if (addresses.length === 0) continue;
    const recordsOf = (family: 4 | 6) => {
      const ofFamily = addresses.filter((address) => isAddress(address, family));
      return recordSet(ofFamily, TASK_TTL_SECONDS, family);
    };
    return { four: recordsOf(4), six: recordsOf(6) };
  }
  return undefined;
}

/** Returns the name of the task that has an address on one of the asker's networks. */
export function reverseInLan(address: string, asker: LanTask, tasks: readonly LanTask[]): string | undefined {
  for (const { id, name } of asker.lan?.networks ?? []) {
    const owner = tasks.find(({ lanAddresses }) => lanAddresses?.[id]?.includes(address));
    if (owner) return `${owner.name}.${name}`;
  }
  return undefined;
}

/** Unrelated stacks share a LAN, so only a service's own stack finds it by the name that a Compose file gives it. */
function namesOf(task: LanTask, networkId: string, asker: LanTask): readonly string[] {
  const { name, hostname, serviceName = "", stack, lan } = task;
  const aliases = lan?.networks?.find(({ id }) => id === networkId)?.aliases ?? [];
  const ofService = stack === asker.stack ? [serviceName, ...aliases] : [];
  return [name, hostname, ...ofService].filter((one) => one !== "");
}
