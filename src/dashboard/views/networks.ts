/** The list of networks. */

import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { encryptionOf } from "../../model/encryption/network-encryption.js";
import { type AddressUse, scarcest } from "../../model/network/address-use.js";
import { networkDriver, nodeLocalDriver, predefinedNetwork } from "../../model/network/node-local-networks.js";
import { pathNotesOf } from "../../model/status/node-notes.js";
import { byName, networkName } from "../../operations/objects.js";
import { addressUseIn } from "../../operations/snapshot/address-use.js";
import type { Route } from "../protocol.js";
import type { Reference } from "./objects.js";
import { type Page, pageOf, searchOf } from "./paging.js";
import { type Assessment, assess } from "./problems.js";
import { isRunning, SEEN } from "./task-rows.js";
import { needsAttention, type Status } from "./tone.js";
import type { View } from "./view.js";

export interface NetworkRow extends Reference {
  readonly status: Status;
  readonly problem: string;
  /** Only an overlay network has a drawing. */
  readonly isOverlay: boolean;
  readonly traits: readonly string[];
  readonly subnets: readonly string[];
  /** Undefined where the cluster does not allocate the addresses. */
  readonly addresses: AddressUse | undefined;
  /** What runs on the network. */
  readonly services: number;
  readonly tasks: number;
  readonly nodes: number;
}

interface Use {
  tasks: number;
  readonly serviceIds: Set<string>;
  readonly nodeIds: Set<string>;
}

const unused = (): Use => ({ tasks: 0, serviceIds: new Set(), nodeIds: new Set() });

function traitsOf(network: Network): readonly string[] {
  const { ingress, internal, attachable, driverConfig } = network.spec ?? {};
  const traits = { ingress, internal, attachable, encrypted: encryptionOf(driverConfig?.options) };
  return [networkDriver(network), ...Object.entries(traits).flatMap(([name, isSet]) => (isSet ? name : []))];
}

function healthOf(
  { snapshot, problemsById }: Assessment,
  network: Network,
  use: Use,
): Pick<NetworkRow, "status" | "problem"> {
  if (snapshot.leaderless) return { status: SEEN.unknown, problem: "" };
  const problem = problemsById.get(network.id)?.[0];
  if (problem) return { status: { tone: problem.severity, text: "Degraded" }, problem: problem.summary };
  if (use.tasks === 0) return { status: { tone: "idle", text: "Unused" }, problem: "" };
  // Every node takes connections for the ingress network.
  const nodeIds = network.spec?.ingress ? [...snapshot.nodes.keys()] : [...use.nodeIds];
  const hasTunnels = nodeIds.length > 1 && !nodeLocalDriver(network);
  const nodes = hasTunnels ? nodeIds.flatMap((id) => snapshot.nodes.get(id) ?? []) : [];
  const broken = nodes.find((node) => pathNotesOf(node).length > 0);
  if (broken) return { status: { tone: "error", text: "Broken path" }, problem: pathNotesOf(broken)[0]! };
  return { status: { tone: "ok", text: "In use" }, problem: "" };
}

/** Lists the networks, those in trouble first. Those that every node has by itself are listed only while they are used. */
export function networkRows(assessment: Assessment, route: Route): Page<NetworkRow> {
  const { snapshot } = assessment;
  const uses = new Map<string, Use>();
  for (const task of snapshot.tasks.values()) {
    if (!isRunning(snapshot, task)) continue;
    for (const { network } of task.networks) {
      const use = getOrAdd(uses, network?.id ?? "", unused);
      use.tasks++;
      use.nodeIds.add(task.nodeId);
      if (task.serviceId !== "") use.serviceIds.add(task.serviceId);
    }
  }
  const matches = searchOf(route);
  const rows = [...snapshot.networks.values()]
    .filter((network) => !predefinedNetwork(network) || uses.has(network.id))
    .map((network): NetworkRow => {
      const use = uses.get(network.id) ?? unused();
      return {
        id: network.id,
        name: networkName(network),
        ...healthOf(assessment, network, use),
        isOverlay: !nodeLocalDriver(network),
        traits: traitsOf(network),
        subnets: network.ipam?.configs.map(({ subnet }) => subnet) ?? [],
        addresses: scarcest(addressUseIn(snapshot, network)),
        services: use.serviceIds.size,
        tasks: use.tasks,
        nodes: use.nodeIds.size,
      };
    })
    .filter(({ name, traits, subnets }) => matches(() => [name, ...traits, ...subnets]))
    .sort(
      (a, b) => Number(needsAttention(b.status.tone)) - Number(needsAttention(a.status.tone)) || byName(a.name, b.name),
    );
  return pageOf(rows, route);
}

export const networksView: View = (route) => ({
  networks: { compute: (context) => networkRows(assess(context), route) },
});
