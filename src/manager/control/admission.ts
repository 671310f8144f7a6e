/** The admission is the one ordered list of steps that every write of a service passes. The core's steps come first, then those of each feature. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceWriteResponse } from "../../api/generated/tswarm/v1/service_images.js";
import { SSH_PORT_TAKEN_LABEL } from "../../model/ports/ssh-port.js";
import { HIDDEN } from "../../model/secrets/hidden-values.js";
import { newlyHiddenPlaces } from "../../model/secrets/stored-values.js";
import { withStoredForm } from "../../model/task-meaning.js";
import { invalidArgument } from "../../rpc/status-error.js";
import type { StoreReader } from "../../store/tables.js";
import { requireLevel } from "../cluster-level.js";
import { dockerManagers } from "../docker-guards/docker-managers.js";
import { checkFeatureChanges, checkUnderDocker } from "../docker-guards/feature-use.js";
import { nextJobStatus } from "../orchestrator/new-task.js";
import { redactService, withStoredCredentials } from "../task-rules/registry-credentials.js";
import { refuseRepeatedWork } from "./completed-work.js";
import { atVersion, findService } from "./context.js";
import type { AdmissionStep, ControlFeature, ServiceWrite } from "./hooks.js";
import { WITH_ROLLBACK, WRITTEN } from "./hooks.js";
import { beginTrials, withDueUpdate } from "./unfinished-update.js";
import { checkRemoteLogin } from "./validation/endpoint-spec.js";
import { checkReferences } from "./validation/service-references.js";
import { checkServiceSpec } from "./validation/service-spec.js";

const changeOf = ({ path, spec, stored, context }: ServiceWrite) => ({
  spec,
  before: stored?.spec,
  isRollback: path === "rollback",
  features: context.features,
});

const CORE_STEPS: readonly AdmissionStep[] = [
  { paths: WRITTEN, check: refuseHiddenValues },
  {
    paths: WRITTEN,
    check: ({ spec, stored, context }) =>
      checkServiceSpec(spec, context.clusterPorts, stored?.spec, context.features, stored?.previousSpec),
  },
  {
    paths: [...WITH_ROLLBACK, "docker-rollback", "advice"],
    check: (write, read) => checkUnderDocker(read, changeOf(write)),
  },
  {
    paths: [...WITH_ROLLBACK, "advice"],
    check: (write, read) => checkFeatureChanges(read, changeOf(write), write.context.nodeId ?? ""),
  },
  { paths: WRITTEN, check: checkNewSettings },
  { paths: ["rollback", "rollback-to", "docker-rollback"], check: refuseRepeatedWork },
  {
    paths: WITH_ROLLBACK,
    check({ path, spec, stored }, read) {
      // Earlier releases took any value of the label for a yes, and what they stored can be rolled back to.
      if (path !== "rollback" || spec.annotations?.labels[SSH_PORT_TAKEN_LABEL] === undefined)
        checkRemoteLogin(spec, stored?.spec, read);
    },
  },
  { paths: WRITTEN, prepare: async ({ spec, stored }) => ({ spec: withStoredCredentials(spec, stored) }) },
];

/** Such a specification was read without full access. The values of a limited certificate's own writes are back in their places by now. @throws StatusError */
function refuseHiddenValues({ spec, stored }: ServiceWrite): void {
  const places = newlyHiddenPlaces(spec, stored?.spec);
  if (places.length === 0) return;
  throw invalidArgument(
    `service ${spec.annotations?.name} would get the word ${HIDDEN} as its ${places.join(", ")}; a client without full access sees that word in place of a value; give the real value, or read the service again with full access`,
  );
}

/** What a service has already stays, so that it can always be scaled and rolled back. @throws StatusError */
function checkNewSettings({ spec, stored, context }: ServiceWrite, read: StoreReader): void {
  for (const { level, what, isUsedBy } of context.features.all.flatMap(({ newSettings = [] }) => newSettings)) {
    const isIntroduced = isUsedBy(spec) && !(stored?.spec && isUsedBy(stored.spec));
    if (isIntroduced) requireLevel(read, level, what);
  }
}

function* stepsFor({ context, path }: ServiceWrite): Iterable<readonly [AdmissionStep, ControlFeature]> {
  for (const feature of [{ admission: CORE_STEPS }, ...context.features.all]) {
    for (const step of feature.admission ?? []) if (step.paths.includes(path)) yield [step, feature];
  }
}

/** @throws StatusError */
export function checkWrite(write: ServiceWrite, read: StoreReader): void {
  for (const [step] of stepsFor(write)) step.check?.(write, read);
}

/** Runs the stages before the transaction. @throws StatusError */
export async function prepareWrite(asked: ServiceWrite): Promise<ServiceWrite> {
  const { store, leaderPart } = asked.context;
  store.view((read) => checkWrite(asked, read));
  let write = asked;
  for (const [step, feature] of stepsFor(asked)) {
    if (step.prepare) write = { ...write, ...(await step.prepare(write, leaderPart?.(feature))) };
  }
  return write;
}

/** Gives the specification the ids of what it uses. While Docker's managers may lead, it keeps the stored form of what has not changed. @throws StatusError */
export function resolveWrite(write: ServiceWrite, read: StoreReader): ServiceWrite {
  const { path, serviceId, stored } = write;
  const spec = checkReferences(serviceId, write.spec, read);
  const keepsForm = path === "docker-leader" || (path === "update" && dockerManagers(read).length > 0);
  return { ...write, spec: keepsForm ? withStoredForm(spec, stored?.spec) : spec };
}

/** @throws StatusError */
export function verifyWrite(write: ServiceWrite, read: StoreReader): void {
  for (const [step] of stepsFor(write)) step.verify?.(write, read);
}

/**
 * Admits a write and stores it.
 * @param revise returns the service with the admitted specification
 * @throws StatusError
 */
export async function writeService(
  asked: ServiceWrite,
  revise: (write: ServiceWrite, nowMs: number) => Service,
): Promise<ServiceWriteResponse> {
  const { context, serviceId } = asked;
  const { store, features } = context;
  const cause = { ...context.cause };
  const prepared = await prepareWrite(asked);
  await store.update((tx) => {
    // A transaction may be tried again.
    const events = [...(context.cause?.events ?? [])];
    cause.events = events;
    const stored = asked.stored && findService(tx, serviceId);
    const write = resolveWrite({ ...prepared, stored }, tx);
    verifyWrite(write, tx);
    const nowMs = store.clock.now();
    const before = stored && withDueUpdate(tx, stored, features, nowMs);
    let service = revise({ ...write, stored: before }, nowMs);
    if (before) service = beginTrials(tx, before, service, features, nowMs);
    service = { ...service, jobStatus: nextJobStatus(write, stored, nowMs) };
    if (stored) {
      // A look-up may take seconds. What the cluster itself has written meanwhile, such as the status of an update, is no conflict.
      const isCurrent = write.report?.isLookedUp && stored.spec === asked.stored?.spec;
      service = atVersion(
        service,
        isCurrent ? stored.meta?.version : features.baseVersion(tx, stored, write.serviceVersion),
      );
    }
    for (const [step] of stepsFor(write))
      service = step.apply?.(service, write, tx, (event) => events.push(event)) ?? service;
    if (stored) tx.update("service", service);
    else tx.create("service", service);
  }, cause);
  const service = store.view((read) => read.get("service", serviceId));
  return { service: service && redactService(service), report: prepared.report };
}
