/** Reads from the kernel what the allow lists have refused. */
import { NetlinkError } from "../../../../native-bindings/netlink/errors.js";
import { NftSocket } from "../../../../native-bindings/nftables/socket.js";
import { type PacketRecord, readCounts, readRecords } from "../../../../netns/packet-filter/nftables-counts.js";
import type { RuleFamily } from "../../../../netns/packet-filter/rules.js";
import type { ListRefusal } from "../../../api/generated/tswarm/v1/link.js";
import { attempt } from "../../../async/attempt.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import type { RecentRefusal } from "../data-plane/data-plane-protocol.js";
import type { KernelPort, TargetNamespace } from "../kernel/kernel-port.js";
import type { WantedState } from "../wanted/wanted-state.js";
import { type RecordingRule, recordingRules } from "./list-rules.js";
import { portOf } from "./open-connections.js";

/** Returns the host, and the sandboxes whose tasks have a list of destinations. @param serviceId empty for all */
export function placesOfLists({ tasks }: WantedState, serviceId: string): readonly TargetNamespace[] {
  const callers = [...tasks.values()].filter((task) => task.allowTo && belongsTo(task, serviceId));
  return ["host", ...callers.map(({ id }) => ({ sandboxId: id }))];
}

/** Returns the count of each rule in one namespace. @param serviceId empty for all */
export function countRefusals(
  wanted: WantedState,
  kernel: KernelPort,
  serviceId: string,
  place: TargetNamespace,
): readonly ListRefusal[] {
  return readRules(wanted, kernel, serviceId, place, (socket, rules) => {
    const readers = new Map<RuleFamily, ReturnType<typeof readCounts>>();
    return rules.map(({ key, family = "ip", owner: { serviceId, label } }) => {
      const connections = getOrAdd(readers, family, () => readCounts(socket, family))(key, "packets");
      return { serviceId, label, connections };
    });
  });
}

/** Returns one count for each list. */
export function sumRefusals(counts: readonly ListRefusal[]): ListRefusal[] {
  return [...Map.groupBy(counts, ({ serviceId, label }) => `${serviceId} ${label}`).values()].map((own) => ({
    ...own[0]!,
    connections: own.reduce((sum, { connections }) => sum + connections, 0),
  }));
}

export function recentRefusals(wanted: WantedState, kernel: KernelPort, serviceId: string): readonly RecentRefusal[] {
  return placesOfLists(wanted, serviceId).flatMap((place) =>
    readRules(wanted, kernel, serviceId, place, (socket, rules) =>
      rules.flatMap((rule) => attempt(() => recordsOf(socket, rule), NetlinkError) ?? []),
    ),
  );
}

/** @throws NetlinkError, with ENOENT while the rule is missing */
export function recordsOf(
  socket: NftSocket,
  { key, family = "ip", owner }: RecordingRule,
): readonly (RecentRefusal & Pick<PacketRecord, "ageMs">)[] {
  const { label, taskId = "", publishedPorts } = owner;
  return readRecords(socket, family, key).map((record) => {
    const { address, packets, ageMs } = record;
    const { protocol = "", port = 0 } = portOf(record.protocol, publishedPorts?.[record.port] ?? record.port) ?? {};
    const id = `${taskId} ${key} ${address} ${record.protocol} ${record.port}`;
    return { id, label, taskId, address, protocol, port, count: packets, ageMs };
  });
}

/** A sandbox that is missing has refused nothing; the observation of its rules reports it. */
function readRules<Item>(
  wanted: WantedState,
  kernel: KernelPort,
  serviceId: string,
  place: TargetNamespace,
  read: (socket: NftSocket, rules: readonly RecordingRule[]) => readonly Item[],
): readonly Item[] {
  const all = place === "host" ? wanted.hostRules() : wanted.sandboxRules(place.sandboxId);
  const rules = recordingRules(all).filter(({ owner }) => belongsTo(owner, serviceId));
  if (rules.length === 0) return [];
  using socket = attempt(() => kernel.inside(place, () => NftSocket.open()), Error);
  return socket ? read(socket, rules) : [];
}

function belongsTo(owner: { readonly serviceId: string }, serviceId: string): boolean {
  return serviceId === "" || owner.serviceId === serviceId;
}
