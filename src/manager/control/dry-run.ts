/** Validates a series of changes against a copy of the store, so that a deployment can fail before its first change. */

import type { Secret, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type {
  CheckChangesRequest,
  CheckChangesResponse,
  CheckChangesResponse_Refusal as Refusal,
} from "../../api/generated/tswarm/v1/planner.js";
import { serviceRouting } from "../../model/http-routes.js";
import { invalidArgument, StatusError } from "../../rpc/status-error.js";
import { Overlay } from "../../store/overlay.js";
import type { ObjectTypes, StoreReader } from "../../store/tables.js";
import { checkBackupLabels } from "../backups/label-checks.js";
import { checkNetworkUnderDocker, checkServiceUnderDocker } from "../docker-support.js";
import { checkRoutes, checkSecret, routeWarnings } from "../ingress/route-checks.js";
import { queueClaims } from "../ingress/route-claims.js";
import { resolvedSource } from "../ingress/route-secrets.js";
import { checkReadOnlySocket } from "../manager-support.js";
import { checkSteps } from "../pre-start/step-checks.js";
import type { RecordWriter } from "../resource-records.js";
import { checkScheduleSupport } from "../schedules/schedule-checks.js";
import type { ControlContext } from "./context.js";
import { checkReferences } from "./services.js";
import { checkAlgorithm } from "./validation/load-balancing.js";
import { checkNetworkConflicts, checkNetworkSpec } from "./validation/network-spec.js";
import { checkConfigSpec, checkSecretSpec } from "./validation/payload.js";
import { checkPublishAddresses } from "./validation/publish-addresses.js";
import { checkServiceSpec } from "./validation/service-spec.js";
import { checkWireguardPortIsFree } from "./validation/wireguard-port.js";

type CheckContext = Pick<ControlContext, "clusterPorts" | "nodeId"> & Partial<Pick<ControlContext, "clock">>;
type Kind = "network" | "secret" | "config" | "service";

/** Returns the first error of each object that would be refused. */
export function checkChanges(
  { networks, secrets, configs, services, removed, isRollback }: CheckChangesRequest,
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
  const accepted: Service[] = [];
  for (const service of services) {
    attempt("service", service, () => {
      if (isRollback) put(read, service);
      else putService(service, read, context);
      accepted.push(read.get("service", service.id)!);
    });
  }
  // Routes may pass from one service to another, so what counts is who has them in the end.
  for (const id of removed?.serviceIds ?? []) read.remove("service", id);
  const nowMs = context.clock?.now() ?? Date.now();
  const renewed = new Set(secrets.length > 0 ? usersOfSecrets(read, secrets) : []);
  for (const service of isRollback ? [] : new Set([...accepted, ...renewed])) {
    attempt("service", service, () => {
      const write = { serviceId: service.id, spec: service.spec!, stored: store.get("service", service.id) };
      checkRoutes(read, write, nowMs, context.nodeId);
      if (renewed.has(service)) checkSecret(read, service.spec, nowMs);
    });
  }
  const warnings = routeWarnings(
    read,
    accepted.map(({ id }) => id),
  );
  return { refusals, routes: { warnings } };
}

/** Lists the services whose certificate comes from one of the secrets. A new version of a stack's secret changes no label. */
function usersOfSecrets(read: StoreReader, secrets: readonly Secret[]): readonly Service[] {
  const names = new Set(secrets.map(({ spec }) => spec?.annotations?.name));
  return read.all("service").filter(({ spec }) => {
    const routing = serviceRouting(spec);
    const source = routing && resolvedSource(read, spec, routing.certificate);
    return source?.kind === "secret" && names.has(source.name);
  });
}

/** Validates a service and stores it, with the ports that it asks for in place of those that it has. @throws StatusError */
function putService(service: Service, read: Overlay, { clusterPorts, nodeId }: CheckContext): void {
  checkServiceSpec(service.spec!, clusterPorts, read.get("service", service.id)?.spec);
  checkServiceUnderDocker(read, service.id, service.spec!);
  checkSteps(read, service.id, service.spec!, nodeId);
  checkScheduleSupport(read, service.id, service.spec!, nodeId);
  checkReadOnlySocket(read, service.id, service.spec!, nodeId);
  checkAlgorithm(read, service.id, service.spec!, nodeId);
  checkPublishAddresses(read, service.id, service.spec!, nodeId);
  checkBackupLabels(read, service.id, service.spec!, nodeId);
  const spec = checkReferences(service.id, service.spec!, read);
  put(read, { ...service, spec, endpoint: undefined });
}

function put(read: Overlay, service: Service): void {
  const stored = read.get("service", service.id);
  queueClaims(writerOf(read), service, stored);
  read.put("service", { ...service, meta: stored?.meta });
}

function writerOf(read: Overlay): RecordWriter {
  const write = read.put.bind(read);
  const [get, all, find] = [read.get.bind(read), read.all.bind(read), read.find.bind(read)];
  return { get, all, find, create: write, update: write, remove: read.remove.bind(read) };
}
