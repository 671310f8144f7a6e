/** Decides whether a service may be a sidecar, or stay an owner. The functions are pure. */

import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { stepsOf } from "../../../../model/hooks/pre-start.js";
import { hasHostlessCheck, serviceRouting } from "../../../../model/ingress/http-routes.js";
import { askedEgress } from "../../../../model/network/ipv6-egress.js";
import { predefinedNetwork } from "../../../../model/network/node-local-networks.js";
import { administersNetwork } from "../../../../model/privileges/host-privileges.js";
import { isJob, serviceNetworks } from "../../../../model/service-spec.js";
import { ownerName } from "../../../../model/sidecars.js";
import { containerOf } from "../../../../model/workload.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { ServiceWrite } from "../../../control/hooks.js";
import { findOwner, replicasOf, sidecarsOf } from "../../../task-rules/shared-sandboxes.js";
import { startsFirst } from "../../storage/volumes/exclusive-slots.js";

/** Refuses a problem that the stored service does not have. @throws StatusError */
export function checkSharing({ spec, stored }: Pick<ServiceWrite, "spec" | "stored">, read: StoreReader): void {
  const known = stored?.spec ? [...problemsOf(stored.spec, read)] : [];
  for (const problem of problemsOf(spec, read)) if (!known.includes(problem)) throw invalidArgument(problem);
}

function* problemsOf(spec: ServiceSpec, read: StoreReader): Iterable<string> {
  const own = spec.annotations?.name;
  const prefix = (sidecar: ServiceSpec) =>
    `service ${sidecar.annotations?.name} cannot use the network of ${ownerName(sidecar.task)}`;
  const name = ownerName(spec.task);
  if (name === own) yield `${prefix(spec)}: that is the service itself`;
  else if (name !== undefined) {
    const owner = findOwner(read, name, spec.annotations)?.spec;
    const problems = owner
      ? [...ofSidecar(spec), ...ofPair(spec, owner, read), ...ofPlaces(spec, owner)]
      : ["there is no such service in the same stack"];
    for (const problem of problems) yield `${prefix(spec)}: ${problem}`;
  }
  for (const { spec: sidecar } of sidecarsOf(read, spec.annotations)) {
    for (const problem of ofPair(sidecar!, spec, read)) yield `${prefix(sidecar!)}: ${problem}`;
  }
}

function* ofSidecar(spec: ServiceSpec): Iterable<string> {
  const { dnsConfig, hosts, sysctls } = containerOf(spec.task)!;
  const owned = {
    ports: spec.endpoint?.ports.length,
    networks: serviceNetworks(spec).length,
    [hasHostlessCheck(spec.annotations?.labels) ? "a route check" : "HTTPS routes"]: serviceRouting(spec),
    "DNS settings": dnsConfig && [dnsConfig.nameservers, dnsConfig.search, dnsConfig.options].flat().length,
    "IPv6 settings": askedEgress(spec.task) !== undefined,
    "extra hosts": hosts.length,
    "network sysctls": Object.keys(sysctls).some((name) => name.startsWith("net.")),
  };
  for (const [what, isSet] of Object.entries(owned)) {
    if (isSet) yield `it has ${what} of its own; move them to ${ownerName(spec.task)}`;
  }
  if (isJob(spec)) yield "it is a job";
  if (stepsOf(spec).length > 0) yield "it has pre-start steps; run the steps in its entrypoint";
}

function* ofPair(sidecar: ServiceSpec, owner: ServiceSpec, read: StoreReader): Iterable<string> {
  const name = owner.annotations?.name;
  const next = ownerName(owner.task);
  if (next !== undefined) yield `${name} itself uses the network of ${next}; name a service with a network of its own`;
  if (sidecar.mode?.$case !== owner.mode?.$case)
    yield "their modes differ; make both services replicated, or both global";
  if (serviceNetworks(owner).some(({ target }) => predefinedNetwork(read.get("network", target)))) {
    yield `${name} would be on a node-local network such as host or bridge, which leaves no network namespace to share; use overlay networks`;
  }
  // The new task would wait for its ports, on which a sidecar listens only after the old task has stopped.
  if (startsFirst({ spec: owner })) yield `${name} would have the order start-first: use stop-first`;
  // The agent would undo what the sidecar sets up.
  if (administersNetwork(sidecar.task) && !administersNetwork(owner.task)) {
    yield `it has the capability NET_ADMIN, and ${name} does not; give ${name} the capability NET_ADMIN too`;
  }
}

/** An owner is not held to these, since one of the two services has to change first. */
function* ofPlaces(sidecar: ServiceSpec, owner: ServiceSpec): Iterable<string> {
  const name = owner.annotations?.name;
  const [wanted = 0, present = 0] = [sidecar, owner].map((spec) => replicasOf({ spec }));
  if (wanted > present) yield `it would have more replicas (${wanted}) than ${name}; scale ${name} first`;
  if (sidecar.mode?.$case !== "global") return;
  const [own = [], needed = []] = [sidecar, owner].map(({ task }) => task?.placement?.constraints);
  for (const one of needed)
    if (!own.includes(one)) yield `it would run on nodes without ${name}; add the constraint ${one}`;
}
