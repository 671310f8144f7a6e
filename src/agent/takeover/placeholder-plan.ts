/**
 * Plans what makes `docker compose up` fail for a service that is deployed. The module is pure.
 *
 * Compose has three ways to a running container:
 * - It starts the old container, so that one is blocked.
 * - To recreate the old container, it needs the temporary name ID_NAME, which a placeholder has.
 * - Once the old container is removed, it needs NAME, which the placeholder then has.
 *
 * A placeholder is a container that cannot start. It has Compose's labels except `config-hash`, with which `up` would
 * remove it as a surplus replica, and `down` too. Before 5.6, Compose tries to start it nevertheless.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { CONTAINER_NAME_LABEL, PROJECT_LABEL, SERVICE_LABEL } from "../../model/stacks/compose-labels.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { hasEnded } from "../../model/task-states.js";
import { containerOf } from "../../model/workload.js";

/** A container with Compose's labels, or one that is to have them. */
export interface ComposeName {
  readonly project: string;
  readonly service: string;
  readonly name: string;
}

export interface ComposeContainer extends ComposeName {
  readonly id: string;
  readonly isRunning: boolean;
  readonly isPlaceholder: boolean;
  /** Whether it is an old container that was made unable to start. */
  readonly isBlocked: boolean;
}

export interface PlaceholderPlan {
  /** They come first, so that no service is left without one. */
  readonly create: readonly ComposeName[];
  readonly remove: readonly ComposeContainer[];
  readonly block: readonly ComposeContainer[];
  readonly allow: readonly ComposeContainer[];
  /** The keys of the services that Compose has ever run on this node. */
  readonly known: ReadonlySet<string>;
}

export function keyOf({ project, service }: ComposeName): string {
  return `${project}/${service}`;
}

/** Returns the container that Compose would make for a task's service; undefined unless the task is of `tsctl up`. */
export function composeNameOf(task: Task): ComposeName | undefined {
  const labels = containerOf(task.spec)?.labels ?? {};
  const [project, service] = [labels[PROJECT_LABEL], labels[SERVICE_LABEL]];
  if (!project || !service || !hasComposeMeaning(labels)) return undefined;
  return { project, service, name: labels[CONTAINER_NAME_LABEL] ?? `${project}-${service}-1` };
}

/** An ended task counts until it is removed, since an old systemd unit runs just when a reboot has ended all tasks. */
export function deployedServices(tasks: readonly Task[]): readonly ComposeName[] {
  const kept = tasks.filter((task) => !hasEnded(task) || task.desiredState !== TaskState.REMOVE);
  const names = [...kept.filter(hasEnded), ...kept.filter((task) => !hasEnded(task))].flatMap(
    (task) => composeNameOf(task) ?? [],
  );
  return [...new Map(names.map((one) => [keyOf(one), one])).values()];
}

export function planPlaceholders(
  deployed: readonly ComposeName[],
  containers: readonly ComposeContainer[],
  knownBefore: ReadonlySet<string>,
): PlaceholderPlan {
  const known = new Set(knownBefore);
  const wanted = deployed.flatMap((one): ComposeName | [] => {
    const own = containers.filter((other) => !other.isPlaceholder && keyOf(other) === keyOf(one));
    const old = own.find(({ name }) => name === one.name) ?? own[0];
    if (old) known.add(keyOf(one));
    if (!known.has(keyOf(one))) return [];
    return old ? { ...one, name: `${old.id.slice(0, 12)}_${one.name}` } : one;
  });
  const present = containers.filter(({ isPlaceholder }) => isPlaceholder);
  const isIn = (list: readonly ComposeName[], one: ComposeName): boolean => list.some(({ name }) => name === one.name);
  const deployedKeys = new Set(deployed.map(keyOf));
  const old = containers.filter((one) => !one.isPlaceholder && known.has(keyOf(one)));
  return {
    block: old.filter((one) => deployedKeys.has(keyOf(one)) && !one.isBlocked && !one.isRunning),
    allow: old.filter((one) => !deployedKeys.has(keyOf(one)) && one.isBlocked),
    create: wanted.filter((one) => !isIn(present, one)),
    remove: present.filter((one) => !isIn(wanted, one)),
    known,
  };
}
