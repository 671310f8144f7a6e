import { setTimeout as pause } from "node:timers/promises";
import {
  ControlService,
  UpdateServiceRequest_Rollback as Rollback,
} from "../../../api/generated/docker/swarmkit/v1/control.js";
import { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { IngressService } from "../../../api/generated/tswarm/v1/ingress.js";
import { ResolveImages, Writer } from "../../../api/generated/tswarm/v1/service_images.js";
import { serviceRouting } from "../../../model/ingress/http-routes.js";
import { unaskedOpening } from "../../../model/ports/publish-opening.js";
import { withoutClosedAddresses } from "../../../model/updates/closed-ways.js";
import { mayLoseProtection, unmeantDrop } from "../../../model/updates/protections.js";
import { markedByHand, withRestrictionsByHand } from "../../../model/updates/set-by-hand.js";
import { serverMounts } from "../../../model/volumes/server-mounts.js";
import { runtimeName } from "../../../model/workload.js";
import { type Connection, hasStatus, RpcError } from "../../../operations/connection.js";
import { SERVICE_FILTERS } from "../../../operations/filters.js";
import { planServiceRollback } from "../../../operations/history/revisions.js";
import { type Written, writeNewService, writeService } from "../../../operations/image/service-writes.js";
import { serviceName, servicesRequest } from "../../../operations/objects.js";
import { Status } from "../../../operations/rpc-status.js";
import { confirmAccess, narrowedServices } from "../../../operations/services/confirm-access.js";
import { jsonText } from "../../json.js";
import { ApiError } from "../../route.js";
import { isDockerCli, resolveOf } from "../client-look-ups.js";
import { ConversionCache } from "../conversion-cache.js";
import { serviceToJson, statusToJson } from "../convert/service.js";
import { filtersOf } from "../filters.js";
import { findService, getService, serviceWithDefaults } from "../find.js";
import type { Handlers } from "../handlers.js";
import { holdOptions } from "../held-services.js";
import { noteServiceList, refuseProjectPrune } from "../project-prunes.js";
import { booleanOf, versionOf } from "../query.js";
import { listCache, listJson } from "../response-cache.js";
import { sentService } from "../sent-service.js";
import { warningsOf } from "../volume-warnings.js";

/** Returns whether a runtime passes the filter `runtime`, whose default is containers. Processes count as containers. */
export function hasRuntime(runtime: string, wanted: readonly string[]): boolean {
  const shown = runtime === "plugin" || runtime === "attachment" ? runtime : "container";
  return wanted.length === 0 ? shown === "container" : wanted.includes(shown) || wanted.includes(runtime);
}

const ROLLBACKS: Readonly<Record<string, Rollback>> = {
  "": Rollback.NONE,
  none: Rollback.NONE,
  previous: Rollback.PREVIOUS,
};

/** Sent only with the writes that a guard may refuse, because it costs a call more under a leader of Docker's. */
const AS_DOCKER = { writer: Writer.ENGINE_API } as const;

interface ShownService {
  readonly id: string;
  /** The name and the mode, for filters. */
  readonly summary: Service;
  readonly runtime: string;
  readonly json: string;
}

const shownServices = new ConversionCache(ControlService.listServices, (bytes, version): ShownService => {
  const service = Service.decode(bytes);
  const { id, spec } = service;
  return {
    id,
    summary: Service.fromPartial({ spec: { annotations: { name: serviceName(service) }, mode: spec?.mode } }),
    runtime: runtimeName(spec?.task),
    json: jsonText(serviceToJson(service, version)),
  };
});

export const serviceHandlers: Handlers = {
  "GET /services": async (cluster, call) => {
    const filters = filtersOf(call, Object.keys(SERVICE_FILTERS));
    noteServiceList(call, filters);
    const wantsStatus = booleanOf(call, "status");
    const connection = cluster.manager();
    const request = servicesRequest({
      namePrefixes: filters.get("name"),
      idPrefixes: filters.get("id"),
      labels: filters.labels(),
    });
    const matches = filters.rule<Service>({ name: SERVICE_FILTERS.name, mode: SERVICE_FILTERS.mode });
    const json = await listCache.get(connection, `services ${call.version} ${call.query}`, async () => {
      const services = (await shownServices.list(connection, request, call.version)).filter(
        ({ summary, runtime }) => matches(summary) && hasRuntime(runtime, filters.get("runtime")),
      );
      return listJson(wantsStatus ? await withStatuses(connection, services) : services.map(({ json }) => json));
    });
    return { status: 200, json };
  },

  "POST /services/create": async (cluster, call) => {
    const connection = cluster.manager();
    const spec = await sentService(call, cluster);
    const warnings = await warningsOf(cluster, call, { current: undefined, spec }).catch(asNameConflict);
    const resolve = resolveOf(call, spec);
    const named = isDockerCli(call) && serverMounts(spec.task, spec.annotations).length > 0 && AS_DOCKER;
    const written = await writeNewService(connection, spec, { resolve, ...named }).catch(asNameConflict);
    const service = written.service!;
    if (service.endpoint === undefined) await untilAllocated(connection, service.id);
    // docker creates a service without a look-up when it is told not to resolve, and its user then expects no word about registries.
    const isQuiet = isDockerCli(call) && resolve !== ResolveImages.ALWAYS;
    return { status: 201, body: { ID: service.id, Warnings: isQuiet ? warnings : allWarnings(warnings, written) } };
  },

  "GET /services/{id}": async (cluster, call) => {
    const insertsDefaults = booleanOf(call, "insertDefaults");
    const connection = cluster.manager();
    const found = await findService(connection, call.params.id!);
    const service = insertsDefaults ? await serviceWithDefaults(connection, found) : found;
    return { status: 200, body: serviceToJson(service, call.version) };
  },

  "POST /services/{id}/update": async (cluster, call) => {
    const serviceVersion = versionOf(call, "service");
    const rollback = ROLLBACKS[call.query.get("rollback") ?? ""];
    if (typeof rollback !== "number")
      throw new ApiError(400, `unrecognized rollback option ${call.query.get("rollback")}`);
    // The managers take the credentials from whichever specification has some for the registry.
    const authFrom = call.query.get("registryAuthFrom") ?? "";
    if (!["", "spec", "previous-spec"].includes(authFrom))
      throw new ApiError(400, `invalid registryAuthFrom '${authFrom}'`);
    const connection = cluster.manager();
    const current = await findService(connection, call.params.id!);
    const sent = withoutClosedAddresses(current.spec, await sentService(call, cluster, current.spec));
    const spec = withRestrictionsByHand(current.spec, sent);
    const isRollback = rollback === Rollback.PREVIOUS;
    // These guards are checked here, so that they hold under Docker's leader too.
    const opening = isRollback ? undefined : (unaskedOpening(current.spec, spec) ?? unmeantDrop(current.spec, spec));
    if (opening !== undefined) throw new ApiError(400, opening);
    const ofHold = await holdOptions(connection, current, isRollback);
    const { spec: next, outcome } = isRollback
      ? await planServiceRollback(connection, current, undefined)
      : { spec, outcome: undefined };
    const warnings = next ? await warningsOf(cluster, call, { current, spec: next, isRollback }) : null;
    const change = { serviceId: current.id, serviceVersion, spec };
    const named = mayLoseProtection(current.spec, spec) && AS_DOCKER;
    // "docker service update" says where the credentials come from, and "docker stack deploy" does not.
    const ofFile = authFrom === "" && current.spec && markedByHand(current.spec, spec) !== spec && { isFromFile: true };
    const written = isRollback
      ? await connection.call(ControlService.updateService, { ...change, rollback })
      : await writeService(connection, change, { resolve: resolveOf(call, spec), ...named, ...ofHold, ...ofFile });
    // "docker stack deploy" sends unchanged services too, and an earlier change of those must not keep a repair from passing.
    await confirmAccess(connection, narrowedServices([{ before: current, spec: next }]));
    const all = [...(warnings ?? []), ...(outcome?.kept ?? [])];
    return { status: 200, body: { Warnings: allWarnings(all.length > 0 ? all : null, written) } };
  },

  "DELETE /services/{id}": async (cluster, call) => {
    const connection = cluster.manager();
    const service = await findService(connection, call.params.id!);
    refuseProjectPrune(call, service);
    await removeUnwarned(connection, service);
    return { status: 200 };
  },
};

/** The answer to a removal has no place for a warning, so the leader keeps the service's protected routes from opening. */
async function removeUnwarned(connection: Connection, { id: serviceId, spec }: Service): Promise<void> {
  const ifDockerLeads = (error: unknown): undefined => {
    if (!hasStatus(error, Status.FAILED_PRECONDITION)) throw error;
  };
  const removed =
    serviceRouting(spec) &&
    (await connection.call(IngressService.removeRoutedService, { serviceId }).catch(ifDockerLeads));
  if (!removed) await connection.call(ControlService.removeService, { serviceId });
}

/** Returns the warnings about volumes and about images; null for none, as Docker's daemon does. */
function allWarnings(ofVolumes: readonly string[] | null, { report }: Written): readonly string[] | null {
  return report?.warnings.length ? [...(ofVolumes ?? []), ...report.warnings] : ofVolumes;
}

/** Throws an error of a creation, with Docker's words for a name that is taken. */
function asNameConflict(error: unknown): never {
  if (!hasStatus(error, Status.ALREADY_EXISTS)) throw error;
  throw new RpcError(`name conflicts with an existing object: ${error.message}`, error.code);
}

/** How long a creation waits for the allocator. It is short, because the wait is best effort and an allocation may stay pending. */
const ALLOCATION_MS = 1000;
/**
 * The pause before the first poll, which doubles with each further one, so that polling does not load the managers when many services are created at
 * once.
 */
const FIRST_PAUSE_MS = 10;

/**
 * Waits briefly until the addresses and ports of a new service are allocated. The allocation increments the service's version, so a client that
 * updates the service right after its creation would otherwise fail with a version conflict.
 */
async function untilAllocated(connection: Connection, id: string): Promise<void> {
  const endMs = Date.now() + ALLOCATION_MS;
  for (let pauseMs = FIRST_PAUSE_MS; Date.now() < endMs; pauseMs *= 2) {
    await pause(pauseMs);
    // The service exists, so a manager that does not answer now must not make its creation fail.
    const service = await getService(connection, id, false).catch(() => undefined);
    if (service === undefined || service.endpoint !== undefined) return;
  }
}

/** Adds to each service how many tasks it has. */
async function withStatuses(connection: Connection, services: readonly ShownService[]): Promise<readonly string[]> {
  const request = { services: services.map(({ id }) => id) };
  const { statuses } = await connection.call(ControlService.listServiceStatuses, request);
  const byId = new Map(statuses.map((status) => [status.serviceId, status]));
  return services.map(({ id, json }) => {
    const status = byId.get(id);
    return status ? `${json.slice(0, -1)},"ServiceStatus":${JSON.stringify(statusToJson(status))}}` : json;
  });
}
