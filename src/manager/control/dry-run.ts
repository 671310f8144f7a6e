/** Validates a series of changes against a copy of the store, so that a deployment can fail before its first change. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type {
  CheckChangesRequest,
  CheckChangesResponse,
  CheckChangesResponse_Refusal as Refusal,
} from "../../api/generated/tswarm/v1/planner.js";
import { invalidArgument, StatusError } from "../../rpc/status-error.js";
import { Overlay } from "../../store/overlay.js";
import type { ObjectTypes, StoreReader } from "../../store/tables.js";
import { checkNetworkUnderDocker, checkServiceUnderDocker } from "../docker-support.js";
import { checkReadOnlySocket } from "../manager-support.js";
import { checkSteps } from "../pre-start/step-checks.js";
import type { ControlContext } from "./context.js";
import { checkReferences } from "./services.js";
import { checkAlgorithm } from "./validation/load-balancing.js";
import { checkNetworkConflicts, checkNetworkSpec } from "./validation/network-spec.js";
import { checkConfigSpec, checkSecretSpec } from "./validation/payload.js";
import { checkServiceSpec } from "./validation/service-spec.js";
import { checkWireguardPortIsFree } from "./validation/wireguard-port.js";

type CheckContext = Pick<ControlContext, "clusterPorts" | "nodeId">;
type Kind = "network" | "secret" | "config" | "service";

/** Returns the first error of each object that would be refused. */
export function checkChanges(
  { networks, secrets, configs, services }: CheckChangesRequest,
  store: StoreReader,
  context: CheckContext,
): CheckChangesResponse {
  const read = new Overlay(store);
  const refusals: Refusal[] = [];
  const attempt = <K extends Kind>(kind: K, object: ObjectTypes[K], check: () => void): void => {
    if (!object.spec) throw invalidArgument(`invalid argument: ${kind} spec is missing`);
    try {
      check();
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      refusals.push({ kind, name: object.spec.annotations?.name ?? "", reason: error.message });
    }
    // What services use counts as there even if it is refused, so that they are not blamed for it.
    if (kind !== "service") read.put(kind, object);
  };
  for (const network of networks) {
    attempt("network", network, () => {
      checkNetworkSpec(network.spec!);
      checkNetworkUnderDocker(read, network.spec!);
      checkNetworkConflicts(network.spec!, read.all("network"));
      checkWireguardPortIsFree(network.spec!, read);
    });
  }
  for (const secret of secrets) attempt("secret", secret, () => checkSecretSpec(secret.spec!));
  for (const config of configs) attempt("config", config, () => checkConfigSpec(config.spec!));
  for (const service of services) attempt("service", service, () => putService(service, read, context));
  return { refusals };
}

/** Validates a service and stores it, with the ports that it asks for in place of those that it has. @throws StatusError */
function putService(service: Service, read: Overlay, { clusterPorts, nodeId }: CheckContext): void {
  checkServiceSpec(service.spec!, clusterPorts, read.get("service", service.id)?.spec);
  checkServiceUnderDocker(read, service.id, service.spec!);
  checkSteps(read, service.id, service.spec!, nodeId);
  checkReadOnlySocket(read, service.id, service.spec!, nodeId);
  checkAlgorithm(read, service.id, service.spec!, nodeId);
  const spec = checkReferences(service.id, service.spec!, read);
  read.put("service", { ...service, spec, endpoint: undefined });
}
