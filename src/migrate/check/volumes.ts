/** Finds the services that could be parted from their volumes although a move holds what it can. The module is pure. */
import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { isOver, isWanted } from "../../manager/task-rules/task-life.js";
import { isJob } from "../../model/service-spec.js";
import { heldNode } from "../../model/volumes/migration-hold.js";
import { isUnderWay } from "../../model/volumes/volume-needs.js";
import { PER_NODE, tasksAtOnce, VOLUME_SCOPE_LABEL } from "../../model/volumes/volume-use.js";
import { containerOf } from "../../model/workload.js";
import { serviceName } from "../../operations/objects.js";
import { allowedHosts, boundVolumes, tasksOf, volumeNodes } from "../bound-volumes.js";
import { areHoldsWanted, holdChanges } from "../holds.js";
import { type Side, type Survey, sideOf } from "../survey.js";
import { type Remark, refusal, warning } from "./findings.js";

const OPT_OUT = `if the data does not matter or is on shared storage, give the service the label ${VOLUME_SCOPE_LABEL}=${PER_NODE}`;
const HELD = "a node.id constraint will keep the service on the host of its volumes while any manager runs Docker";
const NO_ROLLBACK = `until the leader runs tswarm, "service rollback" removes that constraint instead of undoing your last update`;
const RESTARTED =
  "the service's registry credentials have changed since its tasks started, so Docker restarts the tasks once when the constraint is added";

/** @param moving the host that moves now; undefined when the whole migration is checked */
export function volumeFindings(survey: Survey, moving: Node | undefined, goal: Side): readonly Remark[] {
  const dockerMayLead = areHoldsWanted(survey, moving, goal);
  const moves = (survey.pins?.moves ?? []).filter(
    (move) => isUnderWay(move) && (dockerMayLead || [move.fromNodeId, move.toNodeId].includes(moving?.id ?? "")),
  );
  return [
    ...moves.flatMap(({ volumes }) =>
      volumes.map(({ name }) =>
        refusal(`volume ${name}`, "the volume is being moved to another node; wait until that has ended"),
      ),
    ),
    ...(goal === "docker" ? ofOperations(survey, moving) : []),
    ...(dockerMayLead ? survey.services.flatMap((service) => ofService(service, survey, moving, goal) ?? []) : []),
  ];
}

/** A backup or restore stops tasks and renames volumes, and only tswarmd can finish that. The pin does not tell to which node a restore goes. */
function ofOperations({ pins, backups }: Survey, moving: Node | undefined): readonly Remark[] {
  const elsewhere = (backups?.statuses ?? []).flatMap(({ run }) =>
    run && moving && run.nodeId !== moving.id ? [run] : [],
  );
  const others = new Set(["", ...[...(pins?.moves ?? []), ...elsewhere].map(({ id }) => id)]);
  return (pins?.pins ?? [])
    .filter(({ moveId }) => !others.has(moveId))
    .map(({ name }) =>
      refusal(`volume ${name}`, "the volume is being backed up or restored; wait until that has ended"),
    );
}

/** Names the services that the move is going to change. */
export function holdFindings(survey: Survey, moving: Node | undefined, goal: Side): readonly Remark[] {
  const changes = areHoldsWanted(survey, moving, goal) ? holdChanges(survey, true) : [];
  const isDockerLeading = survey.nodes.some((node) => node.managerStatus?.leader && sideOf(node) === "docker");
  return changes.flatMap(({ service, spec }) => {
    if (heldNode(spec) === undefined) return [];
    const held = isDockerLeading ? `${HELD}; ${NO_ROLLBACK}` : HELD;
    const texts = isDockerLeading && hasNewCredentials(service, survey) ? [held, RESTARTED] : [held];
    return texts.map((text) => warning(`service ${serviceName(service)}`, text));
  });
}

/** SwarmKit keeps a task when its constraints or its credentials have changed, but not when both have. */
function hasNewCredentials(service: Service, survey: Survey): boolean {
  const credentials = (spec: TaskSpec | undefined) => containerOf(spec)?.pullOptions?.registryAuth;
  return tasksOf(survey, service).some(
    (task) => isWanted(task) && credentials(task.spec) !== credentials(service.spec?.task),
  );
}

function ofService(service: Service, survey: Survey, moving: Node | undefined, goal: Side): Remark | undefined {
  const { spec } = service;
  const volumes = boundVolumes(service, survey);
  if (volumes.length === 0 || heldNode(spec) !== undefined) return undefined;
  const allowed = allowedHosts(service, survey);
  if (allowed.length <= 1) return undefined;
  const subject = `service ${serviceName(service)}`;
  if (isJob(spec)) {
    const isRunning = tasksOf(survey, service).some((task) => isWanted(task) && !isOver(task));
    return isRunning
      ? refusal(
          subject,
          `this job uses a local volume, and could restart on a host without the data; wait until the job has ended; ${OPT_OUT}`,
        )
      : warning(
          subject,
          "Docker's managers may run this job on a host without its local volume; add a constraint for the volume's host before the job runs again",
        );
  }
  const nodes = volumeNodes(service, survey);
  if (tasksAtOnce(spec) === 0 && nodes.length !== 1) {
    return warning(
      subject,
      "the service is scaled to 0, so the move cannot tell which host has the service's volumes; a manager that runs Docker could start a task on another host, with an empty volume; do not scale the service up while any manager runs Docker",
    );
  }
  if (nodes.length <= 1) return undefined;
  if (volumes.some(({ isPerSlot }) => isPerSlot) || tasksAtOnce(spec) === 1) {
    // A worker's return changes nothing for the slots on other hosts.
    const isEndangered =
      goal === "tswarm" || !moving || !areHoldsWanted(survey, undefined, goal) || nodes.includes(moving.id);
    const text =
      "the service has volumes on several hosts, and a constraint cannot keep each replica on the host of its own volume";
    const remedy = "scale the service to 0 while any manager runs Docker, or make each replica a separate service";
    return (isEndangered ? refusal : warning)(subject, `${text}; ${remedy}; ${OPT_OUT}`);
  }
  // With one replica on each host that it may use, a drained task can only wait for its own host.
  if (spec?.task?.placement?.maxReplicas === 1 && allowed.every(({ id }) => nodes.includes(id))) return undefined;
  const text =
    "its replicas have separate copies of a volume on several hosts, and a drain would move a replica to a host with other data";
  if (goal === "docker" || !volumes.some(({ isWritable }) => isWritable)) return warning(subject, text);
  return refusal(subject, `${text}; add a constraint for these hosts, and set --replicas-max-per-node 1; ${OPT_OUT}`);
}
