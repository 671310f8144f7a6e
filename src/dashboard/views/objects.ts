/** Finds the objects of a snapshot, and names them for links. */
import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { stepOwnerId } from "../../diagnosis/services/service-problems.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { NotFoundError } from "../../operations/failure.js";
import { nodeName, serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { ViewContext } from "./view.js";

/** What a link to an object needs. */
export interface Reference {
  readonly id: string;
  readonly name: string;
}

/** The length to which errors and similar texts are cut, so that a page has a bounded size. */
const MAX_TEXT_LENGTH = 1000;

export function cut(text: string, length = MAX_TEXT_LENGTH): string {
  return text.length > length ? `${text.slice(0, length - 1)}…` : text;
}

/** Names a node; one that was removed, or has never registered, by its id. */
export function nodeReference({ nodes }: ClusterSnapshot, id: string): Reference {
  const node = nodes.get(id);
  return { id, name: (node && nodeName(node)) || id };
}

export function serviceReference(service: Service): Reference {
  return { id: service.id, name: serviceName(service) };
}

/** The job of a service's pre-start steps has no stack of its own, and is shown in that of the service. */
export function shownStackOf({ services }: ClusterSnapshot, service: Service): string {
  return stackOf(services.get(stepOwnerId(service) ?? "") ?? service) ?? "";
}

/** Returns the services of a stack, with the jobs of their pre-start steps. */
export function stackServices(snapshot: ClusterSnapshot, stack: string): readonly Service[] {
  return [...snapshot.services.values()].filter((service) => shownStackOf(snapshot, service) === stack);
}

function found<Found>(object: Found | undefined, message: string): Found {
  if (object === undefined) throw new NotFoundError(message);
  return object;
}

/** These return the object that the route's `id` names. @throws NotFoundError */
export function routeService({ route, snapshot }: ViewContext): Service {
  return found(snapshot().services.get(route.id ?? ""), "there is no such service; it may have been removed");
}

export function routeNode({ route, snapshot }: ViewContext): Node {
  return found(snapshot().nodes.get(route.id ?? ""), "there is no such node; it may have been removed");
}

export function routeTask({ route, snapshot }: ViewContext): Task {
  return found(
    snapshot().tasks.get(route.id ?? ""),
    "there is no such task; the cluster keeps only the last few tasks of each slot",
  );
}
