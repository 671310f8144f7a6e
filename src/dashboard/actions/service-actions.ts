/** Scales, updates, restarts and rolls back services, as the commands of `tsctl service` do. */

import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { FieldChange, Revision, RollbackOutcome } from "../../api/generated/tswarm/v1/history.js";
import { PlannerService } from "../../api/generated/tswarm/v1/planner.js";
import { type ImageReport, ResolveImages } from "../../api/generated/tswarm/v1/service_images.js";
import { specChanges } from "../../model/history/spec-changes.js";
import { familiarText } from "../../model/images/image-reference.js";
import { hasChosenPlatforms, PULL_LABEL } from "../../model/labels/spec-labels.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { HIDDEN } from "../../model/secrets/hidden-values.js";
import { forced } from "../../model/service-spec.js";
import { specWarnings } from "../../model/spec-warnings.js";
import { refusalOf } from "../../model/status/sentence-facts.js";
import { containerOf } from "../../model/workload.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError, NotFoundError } from "../../operations/failure.js";
import { findRevision, listRevisions, planServiceRollback, rollBackTo } from "../../operations/history/revisions.js";
import { hasTags, previewImages } from "../../operations/image/service-writes.js";
import { listNetworks, listNodes, networkName, nodeName, serviceName } from "../../operations/objects.js";
import { refuseHeld } from "../../operations/recovery.js";
import { changeService, restartOptions, rollBackService } from "../../operations/services/change-service.js";
import { scaledMode, withImage } from "../../operations/services/service-edits.js";
import { checkChange, networksToCheck } from "../../operations/volumes/check-service.js";
import { routeWarnings } from "../../operations/warnings/route-warnings.js";
import type { Action, ActionPlan, ValueChoice } from "../protocol.js";
import { updateEffects } from "./effects.js";
import { checkOptions, findImage, readImage } from "./images.js";
import { type ActionContext, basisOf, OutdatedPlanError, type PreparedAction } from "./prepared-action.js";
import { choicesOf, withValueChoice } from "./value-choice.js";

type ServiceAction = Exclude<Extract<Action, { readonly serviceId: string }>, { readonly kind: "run-job" }>;
type Specified = Service & { readonly spec: ServiceSpec };

/** What an action makes of a service. */
interface Edit {
  readonly title: string;
  readonly command: string;
  readonly spec: ServiceSpec;
  readonly resolve?: ResolveImages;
  readonly isRestart?: boolean | undefined;
  /** What to say about the image unless the leader looks it up. */
  readonly imageWarning?: string | undefined;
  readonly rollback?: {
    readonly revision: number | undefined;
    readonly undone: readonly Revision[];
    readonly outcome: RollbackOutcome | undefined;
    readonly values: ValueChoice | undefined;
  };
}

const NO_PLAN = "the leader cannot predict what happens to the tasks, because it runs Docker's Swarm mode";

export async function prepareServiceAction(context: ActionContext, action: ServiceAction): Promise<PreparedAction> {
  const { connection } = context;
  const { serviceId } = action;
  const { service: found } = await connection.call(ControlService.getService, { serviceId, insertDefaults: false });
  if (!found?.spec?.task) throw new NotFoundError(`no such service: ${serviceId}`);
  await refuseHeld(connection, ({ id }) => id === serviceId, "a change would have no effect");
  const service = { ...found, spec: found.spec };
  const edit = await editOf(context, service, action);
  return {
    // The version also changes with an image that was rebuilt under its tag.
    basis: basisOf(action, service.specVersion, service.spec, edit.spec),
    plan: async () =>
      withValueChoice(await plan(context, service, edit), edit.rollback?.outcome, edit.rollback?.values),
    apply: () => apply(connection, service, edit),
  };
}

async function editOf({ connection, images }: ActionContext, service: Specified, action: ServiceAction): Promise<Edit> {
  const { spec } = service;
  const name = serviceName(service);
  switch (action.kind) {
    case "scale": {
      const { replicas } = action;
      const mode = scaledMode(spec, replicas);
      if (!mode)
        throw new ClientError(
          `service ${name} cannot be scaled, because it is not replicated; its mode determines the number of tasks`,
        );
      return {
        title: `Scale ${name} to ${replicas}`,
        command: `tsctl service scale ${name}=${replicas}`,
        spec: { ...spec, mode },
      };
    }
    case "restart": {
      const options = restartOptions(service);
      const command = `tsctl service ${options.isRestart ? "restart" : "update --force"} ${name}`;
      return { title: `Restart ${name}`, command, spec: forced(spec), ...options };
    }
    case "update-image": {
      const container = containerOf(spec.task);
      if (!container) throw new ClientError(`service ${name} runs no container, so it has no image`);
      const image = readImage(action.image);
      const found = await findImage(image, images, container.labels[PULL_LABEL] !== "never");
      return {
        title: `Update ${name} to ${familiarText(image)}`,
        command: `tsctl service update --image ${familiarText(image)} ${name}`,
        spec: { ...spec, task: withImage(spec.task!, found, hasChosenPlatforms(spec)) },
        resolve: ResolveImages.ALWAYS,
        imageWarning: found.warning,
      };
    }
    case "roll-back":
      return rollbackEdit(connection, service, action);
  }
}

async function rollbackEdit(
  connection: Connection,
  service: Service,
  { revision, values }: Extract<Action, { readonly kind: "roll-back" }>,
): Promise<Edit> {
  const name = serviceName(service);
  if (revision === undefined && !service.previousSpec)
    throw new ClientError(`service ${name} does not have a previous spec`);
  const revisions = await listRevisions(connection, service.id);
  const target = revision === undefined ? undefined : findRevision(service, revisions, revision);
  const { spec, outcome } = await planServiceRollback(connection, service, target, choicesOf(values));
  const undone = target ? revisions.filter(({ number }) => number > target.number) : revisions.slice(-1);
  return {
    title: `Roll back ${name}${target ? ` to revision ${revision}` : ""}`,
    command: `tsctl service rollback ${target ? `--to ${revision} ` : ""}${name}`,
    spec: spec!,
    rollback: { revision, undone, outcome, values },
  };
}

async function plan(
  { connection, images }: ActionContext,
  service: Specified,
  edit: Edit,
): Promise<Omit<ActionPlan, "basis">> {
  const { title, command, spec, rollback } = edit;
  const isRollback = rollback !== undefined;
  const [report, nodes, networks, ofVolumes, ofRoutes] = await Promise.all([
    previewImage(connection, service, edit),
    listNodes(connection),
    listNetworks(connection),
    checkChange(connection, { current: service, spec, isRollback }, checkOptions(images)).then((one) => one.warnings),
    routeWarnings(connection, { current: service, spec, isRollback }),
  ]);
  const networkNames = new Map(networks.map((network) => [network.id, networkName(network)]));
  const nodeNames = new Map(nodes.map((node) => [node.id, nodeName(node)]));
  const written = specChanges(service.spec, spec, (id) => networkNames.get(id) ?? id);
  const rebuilt = written.some(({ field }) => field === "image") ? [] : rebuiltImages(report, rollback?.undone ?? []);
  // A tag that stands for another image replaces all tasks, as a forced update does.
  const request = {
    serviceId: service.id,
    spec: rebuilt.length > 0 ? { ...spec, task: forced(service.spec).task } : spec,
  };
  const placement = await connection.call(PlannerService.planUpdate, request).catch((error: unknown) => {
    if (!refusalOf(error, "docker-leader")) throw error;
  });
  const { effects, warnings } = placement
    ? updateEffects({ spec, isRollback, plan: placement, nodeName: (id) => nodeNames.get(id) || id })
    : { effects: [], warnings: [NO_PLAN] };
  const ofSpec = specWarnings(service.spec, spec, await networksToCheck(connection, spec));
  return {
    title,
    command,
    changes: [...rebuilt, ...written.map(shownChange)],
    effects: [...effects, ...(rollback?.outcome?.kept ?? []), ...stackEffects(service, edit)],
    warnings: [...warnings, ...imageWarnings(report, edit), ...ofVolumes, ...ofRoutes, ...ofSpec],
  };
}

function stackEffects(service: Service, { rollback, resolve }: Edit): readonly string[] {
  const stack = stackOf(service);
  if (!stack || (!rollback && resolve === undefined)) return [];
  return [
    `the next deployment of ${stack} undoes this, unless you also change its Compose file`,
    ...(rollback
      ? ["the stack's other services stay as they are; to take back a whole release, roll back the stack"]
      : []),
  ];
}

/** Asks the leader what the tags would stand for. A rollback resolves none. @throws ClientError when the image would be refused */
async function previewImage(connection: Connection, { id }: Service, edit: Edit): Promise<ImageReport | undefined> {
  const { spec, resolve = ResolveImages.WHEN_NEW, rollback } = edit;
  if (rollback || !hasTags(spec)) return undefined;
  const [report] =
    (await previewImages(connection, [{ serviceId: id, serviceVersion: undefined, spec, resolve }])) ?? [];
  if (report?.refusal) throw new ClientError(report.refusal);
  return report;
}

/** Lists the tags that stay and will stand for another image, which specifications do not show. @param undone the revisions that a rollback undoes */
function rebuiltImages(report: ImageReport | undefined, undone: readonly Revision[]): ActionPlan["changes"] {
  const field = "image";
  if (report) {
    return report.changes.map(({ image, before, after }) => ({
      field,
      before: before === "" ? image : `${image} (${before})`,
      after: `${image} (${after})`,
    }));
  }
  const changes = undone.flatMap((revision) => revision.changes.filter((change) => change.field === field));
  const before = changes.at(-1)?.after ?? "";
  const after = changes[0]?.before ?? "";
  return before === after || after === "" ? [] : [{ field, before, after }];
}

async function apply(connection: Connection, service: Specified, edit: Edit): Promise<readonly string[]> {
  const { spec, resolve = ResolveImages.WHEN_NEW, isRestart, rollback } = edit;
  if (rollback) {
    const { revision, values } = rollback;
    if (revision === undefined) await rollBackService(connection, service, false, choicesOf(values));
    else await rollBackTo(connection, service, revision, undefined, choicesOf(values));
    return [];
  }
  const change = (current: ServiceSpec) => {
    if (basisOf(current) !== basisOf(service.spec)) throw new OutdatedPlanError();
    return spec;
  };
  return imageWarnings(
    (await changeService(connection, service, change, { resolve, ...(isRestart && { isRestart }) })).report,
    edit,
  );
}

function imageWarnings(report: ImageReport | undefined, { imageWarning }: Edit): readonly string[] {
  if (report?.isLookedUp) return report.warnings;
  return imageWarning === undefined ? [] : [imageWarning];
}

export function shownChange({ field, before, after, hidden }: FieldChange): ActionPlan["changes"][number] {
  return hidden ? { field, before: HIDDEN, after: HIDDEN } : { field, before, after };
}
