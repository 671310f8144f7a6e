/** Validates a series of changes against a copy of the store, so that a deployment can fail before its first change. */

import type {
  CheckAddressesRequest,
  CheckChangesRequest,
  CheckChangesResponse,
  CompareArchiveRequest,
  CompareSecretRequest,
  CheckChangesResponse_Refusal as Refusal,
} from "../../api/generated/tswarm/v1/planner.js";
import { unary } from "../../rpc/server-call.js";
import { invalidArgument, StatusError } from "../../rpc/status-error.js";
import { Overlay } from "../../store/overlay.js";
import type { ObjectTypes, StoreReader } from "../../store/tables.js";
import { addressWarnings } from "../allocator/address-forecast.js";
import { addressShortages } from "../allocator/address-shortage.js";
import { checkWrite, resolveWrite, verifyWrite } from "./admission.js";
import type { ControlContext, Methods } from "./context.js";
import { prepareLevel } from "./dry-run-level.js";
import type { DryRun, ServiceWrite, WriteContext } from "./hooks.js";
import { admitNetwork } from "./networks.js";
import { compareArchive, compareSecret } from "./payloads.js";
import { checkConfigSpec, checkSecretSpec } from "./validation/payload.js";

type Kind = "network" | "secret" | "config" | "service";

/** Returns the first error of each object that would be refused. */
export function checkChanges(
  request: CheckChangesRequest,
  store: StoreReader,
  context: WriteContext,
): CheckChangesResponse {
  const { networks, secrets, configs, services, removed, isRollback, writer } = request;
  const read = new Overlay(store);
  prepareLevel(request, read);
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
  for (const network of networks) attempt("network", network, () => admitNetwork(network.spec!, read));
  for (const secret of secrets) attempt("secret", secret, () => checkSecretSpec(secret.spec!));
  for (const config of configs) attempt("config", config, () => checkConfigSpec(config.spec!));
  const writes: ServiceWrite[] = [];
  for (const service of services) {
    attempt("service", service, () => {
      const stored = read.get("service", service.id);
      const asked: ServiceWrite = {
        context,
        path: "dry-run",
        serviceId: service.id,
        spec: service.spec!,
        stored,
        writer,
      };
      if (!isRollback) checkWrite(asked, read);
      const write = isRollback ? asked : resolveWrite(asked, read);
      // It has the ports that it asks for in place of those that it has.
      read.put("service", {
        ...service,
        spec: write.spec,
        meta: stored?.meta,
        endpoint: isRollback ? service.endpoint : undefined,
      });
      writes.push(write);
    });
  }
  // Routes may pass from one service to another, so what counts for the rest is who has them in the end.
  const tried = writes.map((write) => [read.get("service", write.serviceId)!, write] as const);
  for (const id of removed?.serviceIds ?? []) read.remove("service", id);
  for (const [service, write] of isRollback ? [] : tried) attempt("service", service, () => verifyWrite(write, read));
  const run: DryRun = {
    before: store,
    read,
    writes,
    secrets,
    isRollback,
    nowMs: context.clock.now(),
    attempt: (service, check) => attempt("service", service, check),
  };
  const shortages = addressShortages(
    read,
    tried.map(([service]) => service),
    removed?.serviceIds,
  );
  const warnings = [
    ...context.features.all.flatMap((feature) => feature.reviewDryRun?.(run) ?? []),
    ...shortages.map(({ service, reason }) => `service ${service.spec?.annotations?.name}: ${reason}`),
  ];
  const lines = context.features.all.flatMap((feature) => feature.noteDryRun?.(run) ?? []);
  // COMPAT(0.7.0): without namesOpenings, its tsctl would warn of the opened routes a second time.
  return { refusals, routes: { warnings, namesOpenings: true }, ...(lines.length > 0 && { notes: { lines } }) };
}

async function checkAndAdvise(request: CheckChangesRequest, context: ControlContext): Promise<CheckChangesResponse> {
  const { store, features, leaderPart } = context;
  const answer = store.view((read) => checkChanges(request, read, context));
  if (answer.refusals.length > 0) return answer;
  const changes = store.view((read) =>
    request.services.map(({ id, spec }) => ({ spec, before: read.get("service", id)?.spec })),
  );
  const warnings = [...(answer.routes?.warnings ?? [])];
  const refusals = [...answer.refusals];
  const refuse = (name: string, reason: string) => {
    if (request.isRollback) warnings.push(`service ${name}: ${reason}`);
    else refusals.push({ kind: "service", name, reason });
  };
  for (const feature of features.all) {
    const leader = feature.adviseOn && leaderPart?.(feature);
    if (leader) warnings.push(...(await feature.adviseOn!(changes, leader, refuse, request)));
  }
  return { ...answer, refusals, routes: { ...answer.routes, warnings } };
}

/** Creates the methods of tswarm.v1.Planner that need no scheduler. */
export function checkMethods(context: ControlContext): Methods {
  const { store, log } = context;
  return {
    compareSecret: unary((request: CompareSecretRequest) => store.view((read) => compareSecret(request, read)), log),
    compareArchive: unary((request: CompareArchiveRequest) => store.view((read) => compareArchive(request, read)), log),
    checkAddresses: unary(
      (request: CheckAddressesRequest) => ({ warnings: store.view((read) => addressWarnings(read, request)) }),
      log,
    ),
    checkChanges: unary((request: CheckChangesRequest) => checkAndAdvise(request, context), log),
  };
}
