/** Checks a service's specification against the volumes that the nodes have. Only what differs from the stored service can be refused. */

import type { UntypedHandleCall } from "@grpc/grpc-js";
import { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import type { CheckServiceRequest, CheckServiceResponse } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { labelsOfService } from "../../../../model/labels/label-faults.js";
import { namesVolumes } from "../../../../model/volumes/volume-use.js";
import { failedPrecondition, invalidArgument } from "../../../../rpc/status-error.js";
import { checkWrite } from "../../../control/admission.js";
import type { ControlContext } from "../../../control/context.js";
import { control, findService } from "../../../control/context.js";
import type { ServiceWrite, WriteContext } from "../../../control/hooks.js";
import { checkLabels, labelRegistry } from "../../../control/validation/service-labels.js";
import { checkUnderDocker } from "../../../docker-guards/feature-use.js";
import { withoutTasksOf } from "../../../task-rules/without-tasks.js";
import { emptyVolumeWarnings } from "../backups/empty-volume-warnings.js";
import { backupWarnings } from "../backups/label-checks.js";
import { changedDefinitions, definitionProblem } from "./definition-check.js";
import { directoriesOf, directoryProblem, directoryWarnings } from "./directory-checks.js";
import { renameGuesses, switchedMounts, unmountedVolumes } from "./left-data-guesses.js";
import { earlierVolumes } from "./left-data-warnings.js";
import type { Survey, Surveyor } from "./node-survey.js";
import { checkScaleUp } from "./scale-up.js";
import { serviceWarnings, warningText } from "./service-warnings.js";
import { volumeNamesOf } from "./volume-users.js";

/** The id of a service that does not exist yet. It has a space in it, which no object's id has. */
const PLANNED_ID = "planned service";

/** Refuses a definition of a volume that would not take effect. For most services no node has to be asked. @throws StatusError */
export async function checkDefinitions(
  { context: { store }, serviceId, spec, stored }: ServiceWrite,
  surveyor: Pick<Surveyor, "survey">,
): Promise<undefined> {
  if (!namesVolumes(spec.task, spec.annotations)) return;
  const changed = store.view((read) => changedDefinitions(proposed(stored, spec), stored, read));
  const added = store.view((read) => {
    const known = new Set(directoriesOf(stored, read));
    return directoriesOf(proposed(stored, spec), read).filter((name) => !known.has(name));
  });
  if (changed.length + added.length === 0) return;
  const survey = await surveyor.survey([...new Set([...changed.map(({ use }) => use.name), ...added])]);
  for (const name of added) {
    const problem = store.view((read) => directoryProblem(name, serviceId, survey(name), read));
    if (problem !== undefined) throw failedPrecondition(problem);
  }
  for (const one of changed) {
    const problem = store.view((read) => definitionProblem(one, serviceId, survey(one.use.name), read));
    if (problem !== undefined) throw failedPrecondition(problem);
  }
}

/** Refuses what a write would be refused for, as far as that can be told yet, and lists what the user should know beforehand. @throws StatusError */
export async function checkService(
  context: WriteContext,
  { serviceId, spec, stopped, pins }: CheckServiceRequest,
  surveyor: Pick<Surveyor, "survey">,
): Promise<CheckServiceResponse> {
  const { store } = context;
  if (!spec?.task) throw invalidArgument("invalid argument: service spec is missing");
  const stored = serviceId === "" ? undefined : store.view((read) => findService(read, serviceId));
  const write: ServiceWrite = { context, path: "advice", serviceId, spec, stored };
  const previous = labelsOfService(stored?.previousSpec);
  checkLabels(labelsOfService(spec), labelsOfService(stored?.spec), labelRegistry(context.features), previous);
  store.view((read) => checkWrite(write, read));
  await checkDefinitions(write, surveyor);
  const service = proposed(stored, spec);
  // Only a deployment says which services it stops. It knows the whole stack, and so need not guess at a rename.
  const unmounted = stored || stopped ? [] : store.view((read) => unmountedVolumes(service, read));
  const namesNow = (): ReadonlySet<string> =>
    store.view(
      (read) => new Set([...volumeNamesOf(service, read), ...earlierVolumes({ service, stored }, read), ...unmounted]),
    );
  let asked: ReadonlySet<string>;
  let survey: Survey;
  // A volume that becomes a replica's own while the nodes are asked would seem to be missing.
  do {
    asked = namesNow();
    survey = await surveyor.survey([...asked], !stored, "look", true);
  } while (!namesNow().isSubsetOf(asked));
  store.view((read) => checkScaleUp(write, survey, read));
  const found = store.view((read) => [
    ...serviceWarnings(
      { service, stored, survey, nowMs: store.clock.now(), features: context.features, pins },
      withoutTasksOf(read, stopped?.serviceIds ?? []),
    ),
    ...emptyVolumeWarnings(read, service, survey, store.clock.now()),
    ...directoryWarnings(read, service, survey),
    ...backupWarnings(read, service, survey),
  ]);
  const ofRename = store.view((read) => renameGuesses(service, unmounted, survey, read));
  return {
    warnings: found.map(warningText),
    waits: { all: found.filter((one) => typeof one !== "string") },
    guesses: { all: [...switchedMounts(stored?.spec, spec), ...ofRename] },
  };
}

/** Creates the handler that replaces {@link checkService} while one of Docker's managers leads. */
export function checkUnderDockerLeader(context: ControlContext): UntypedHandleCall {
  return control(context, ({ serviceId, spec }: CheckServiceRequest) => {
    if (!spec) throw invalidArgument("invalid argument: service spec is missing");
    const { features, store } = context;
    const before = store.view((read) => read.get("service", serviceId)?.spec);
    store.view((read) => checkUnderDocker(read, { spec, before, features }));
    return { warnings: [], guesses: { all: switchedMounts(before, spec) } };
  });
}

function proposed(stored: Service | undefined, spec: ServiceSpec): Service {
  return { ...(stored ?? Service.fromPartial({ id: PLANNED_ID })), spec, specVersion: undefined };
}
