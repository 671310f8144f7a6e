/** Builds the names of a task, for people and among the names of its networks, and defines the labels that tasks get from managers. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";

/** The label of a task that was evicted from its node although it ran well; its value is the reason. */
export const EVICTED_LABEL = "tswarm.evicted";
/** The label of a task that was not replaced because its slot has no restart attempts left; its value says so. */
export const NOT_RESTARTED_LABEL = "tswarm.not-restarted";
/** The label of a task that follows failures in its slot. Its value is the time, the task and the node of the first one. */
export const FIRST_FAILURE_LABEL = "tswarm.first-failure";
/** The label of a task that follows breakdowns of its slot and version. It lists the times of the last ones. */
export const BREAKDOWNS_LABEL = "tswarm.breakdowns";
/** The label of a task that was ended as unhealthy while it was starting. Its status does not tell. */
export const NEVER_HEALTHY_LABEL = "tswarm.never-healthy";
/** The label of a task that ran well before it ended, and of its replacements of the same version; see ran-well.ts. */
export const RAN_WELL_LABEL = "tswarm.ran-well";
/** The label with the results of a task's route checks; see check-results.ts. */
export const CHECK_RESULTS_LABEL = "tswarm.check-results";
/** The label of a task that has to listen on ports that had a listener before its release; see awaited-ports.ts. */
export const AWAITED_PORTS_LABEL = "tswarm.awaited-ports";
/** The label of a task whose pinned volumes hold data already. It lists their names, separated by commas; the node must not create them anew. */
export const EXISTING_VOLUMES_LABEL = "tswarm.existing-volumes";

/** The label of a task whose pinned single files start empty. It lists the names of their volumes, with commas. */
export const NEW_FILES_LABEL = "tswarm.new-files";
/** A task has this label when its replacement starts as soon as it is reported to have ended, and must never run beside it. */
export const EXCLUSIVE_LABEL = "tswarm.exclusive";
/** The label of a server's task whose data is not pinned, but in the copy of whichever node it runs on. */
export const OWN_COPY_LABEL = "tswarm.own-copy";
/** The label of a task that takes over the anonymous volumes of an earlier task on its node; its value is that task's id. */
export const VOLUMES_FROM_LABEL = "tswarm.volumes-from";
/**
 * The label of a task whose anonymous volumes belong to its replica; see replica-volumes.ts. Its value is the id of the
 * replica's last task, or empty unless that ran on the same node.
 */
export const KEEPS_VOLUMES_LABEL = "tswarm.keeps-volumes";
/** The label of a task with pinned volumes that its specification lacks. It has their names by their targets, as JSON. */
export const OWN_VOLUMES_LABEL = "tswarm.own-volumes";
/** The label of a task that starts the container of an earlier task again; its value is that container's id. */
export const CONTAINER_LABEL = "tswarm.container";
/** The label of a project's task that was stopped while an older task of its slot ran on. The replica keeps that one's container. */
export const GIVEN_UP_LABEL = "tswarm.given-up";
/** The label of a task that was given an address which another task of its slot held. */
export const SHARES_ADDRESS_LABEL = "tswarm.shares-address";
/**
 * The label of a task that has lost its networks to another task of its slot. It lists the addresses that the task had,
 * as in "NETWORK_ID=10.0.1.4/24,…", because no other slot may have them while the task may still run.
 */
export const FORMER_ADDRESSES_LABEL = "tswarm.former-addresses";
/** The host name that a task has from its slot. It is empty for one that stands in while another may have that name. */
export const HOSTNAME_LABEL = "tswarm.hostname";
/** The label of a task that may be stopped beyond its budget. Its value names the one operation that may. */
export const OVERRIDE_LABEL = "tswarm.ignores-budget";
/** The label of a task that is to run its `pre_stop` now. Its value is the id of the task that waits to replace it. */
export const PRE_STOP_FOR_LABEL = "tswarm.pre-stop-for";
/** A sidecar's task gets this label with its node. Its value is the id of the task in whose sandbox it runs. */
export const SANDBOX_OF_LABEL = "tswarm.sandbox-of";
/** The label of a task that its node runs for itself, with no interface but the loopback. */
export const ISOLATED_LABEL = "tswarm.isolated";
/** The label of a task that has a link to its host only for its published ports; see internal-tasks.ts. */
export const ANSWERS_ONLY_LABEL = "tswarm.answers-only";
/** The label of a task whose node chooses the numbers that its ports in host mode lack; see free-ports.ts. */
export const FREE_PORTS_LABEL = "tswarm.free-ports";
/** The label of a task that may connect to IPv6 addresses outside of the cluster; its value says on which hosts. */
export const TASK_EGRESS_LABEL = "tswarm.ipv6-egress";
/** The label of each task of a rehearsal; its value is the id of that cluster. */
export const TASK_REHEARSAL_LABEL = "tswarm.rehearsal";
/** The label of a task of `tsctl run`, which belongs to no service. Its value is the id of the service whose settings it has. */
export const ONE_OFF_LABEL = "tswarm.one-off-of";
/** The label of a one-off task of a Compose project, which may write to its volumes. Its value is a {@link RunAccess}. */
export const PROJECT_RUN_LABEL = "tswarm.project-run";
/** The label of a one-off task of `tsctl exec --image`. Its value is the id of the task whose namespaces it joins. */
export const TOOLBOX_OF_LABEL = "tswarm.toolbox-of";
/** A label of a task that was created from an earlier version of its service, as during a paused update. */
export const OUTDATED_LABEL = "tswarm.outdated-files";

export function isOneOff({ annotations }: Partial<Pick<Task, "annotations">>): boolean {
  return annotations?.labels[ONE_OFF_LABEL] !== undefined;
}

/**
 * Which tasks may write a volume together with a project's one-off task:
 * - "alone": only one-off tasks that share.
 * - "shared": all but database servers.
 * - "server": none, since its service is a database.
 */
export type RunAccess = "alone" | "shared" | "server";

/** Returns undefined for any task but a project's one-off task. */
export function projectRunOf({ annotations }: Task): RunAccess | undefined {
  return annotations?.labels[PROJECT_RUN_LABEL] as RunAccess | undefined;
}

/** Returns the id of a toolbox's target; undefined for any other task. */
export function toolboxTargetId({ annotations }: Task): string | undefined {
  return annotations?.labels[TOOLBOX_OF_LABEL];
}

/**
 * Returns a name such as `web.1`. For a task of a global service the node's id replaces the slot; a task without a service is named by its
 * id.
 */
export function taskLabel(task: Task): string {
  const service = task.serviceAnnotations?.name;
  if (isOneOff(task)) return `${service}.${toolboxTargetId(task) ? "toolbox" : "run"}`;
  return service ? `${service}.${task.slot || task.nodeId || task.id}` : task.id;
}

/**
 * Returns a name such as `web.1.<task id>`, which no other task ever has. For a task of a global service the node's id replaces the slot.
 */
export function taskName(task: Task): string {
  const service = task.serviceAnnotations?.name;
  return task.annotations?.name || (service ? `${service}.${task.slot || task.nodeId}.${task.id}` : task.id);
}

/** Whether one of Docker's leaders created a service's task. They leave its name empty, and tswarm's never have. */
export function isMadeByDocker({ serviceId, annotations }: Task): boolean {
  return serviceId !== "" && annotations?.name === "";
}

/** Returns a task's error. That its slot was given up comes first, because lists cut the text short. */
export function errorOf({ annotations, status }: Task): string {
  const err = status?.err ?? "";
  const reason = annotations?.labels[NOT_RESTARTED_LABEL];
  return reason === undefined ? err : `not restarted: ${reason}${err && ` (${err})`}`;
}
