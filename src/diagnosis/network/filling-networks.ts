/** Finds the networks that are about to run out of addresses. This module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { getOrAdd } from "../../async/get-or-add.js";
import {
  addressesToUpdate,
  adviceFor,
  freeAddresses,
  isNearlyFull,
  lackText,
} from "../../model/network/address-pressure.js";
import { addressUseText, scarcest } from "../../model/network/address-use.js";
import { wantedTasks } from "../../model/service-spec.js";
import { isUpdating } from "../../model/updates/last-converged.js";
import { networkName, serviceName } from "../../operations/objects.js";
import { addressUseIn } from "../../operations/snapshot/address-use.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { wantedTasksOf } from "../facts.js";
import { type Problem, problemAbout } from "../problem.js";
import { networkSubject, serviceSubject, tsctl } from "../wording.js";

/** The use goes up and down with each update, which is worth no message. */
const RETURNS_WITHIN_MS = 15 * 60_000;

interface Update {
  readonly service: Service;
  readonly addresses: number;
}

export function fillingNetworkProblems(snapshot: ClusterSnapshot): readonly Problem[] {
  const updates = updatesByNetwork(snapshot);
  return [...snapshot.networks.values()].flatMap((network): Problem | [] => {
    const use = scarcest(addressUseIn(snapshot, network));
    if (!use) return [];
    const lacking = (updates.get(network.id) ?? [])
      .filter(({ addresses }) => addresses > freeAddresses(use))
      .sort((a, b) => b.addresses - a.addresses);
    const [worst] = lacking;
    if (!worst && !isNearlyFull(use)) return [];
    const risk = worst
      ? lackText({ services: [serviceName(worst.service)], addresses: worst.addresses }, use)
      : "a further task will have to wait when no address is free";
    return {
      // It has the key of `network-full`, which takes its place, so a notification tells that the same has got worse.
      ...problemAbout("network-filling", networkSubject(network), "addresses"),
      severity: "warning",
      affected: lacking.map(({ service }) => serviceSubject(service)),
      summary: `the network ${networkName(network)} uses ${addressUseText(use)}`,
      cause: `${risk}; ${adviceFor(network)}`,
      returnsWithinMs: RETURNS_WITHIN_MS,
      command: tsctl("network inspect", networkName(network)),
    };
  });
}

/** Whether a problem is that a network of the service fills up. It names as affected only what cannot be updated. */
export function isAboutNetworkOf(snapshot: ClusterSnapshot, { kind, subject }: Problem, serviceId: string): boolean {
  return kind === "network-filling" && networkIdsOf(snapshot, serviceId).has(subject.id);
}

/** Returns the ids of the networks on which the tasks of a service have addresses. */
export function networkIdsOf(snapshot: ClusterSnapshot, serviceId: string): ReadonlySet<string> {
  return new Set(
    wantedTasksOf(snapshot, serviceId).flatMap(({ networks }) => networks.map((one) => one.network?.id ?? "")),
  );
}

function updatesByNetwork(snapshot: ClusterSnapshot): ReadonlyMap<string, readonly Update[]> {
  const updates = new Map<string, Update[]>();
  for (const service of snapshot.services.values()) {
    if (!service.spec || service.pendingDelete) continue;
    const tasks = wantedTasks(service.spec) ?? wantedTasksOf(snapshot, service.id).length;
    const addresses = addressesToUpdate(service.spec, tasks);
    // An update that runs has taken some of the addresses that it needs.
    if (addresses === 0 || isUpdating(service)) continue;
    for (const id of networkIdsOf(snapshot, service.id)) getOrAdd(updates, id, () => []).push({ service, addresses });
  }
  return updates;
}
