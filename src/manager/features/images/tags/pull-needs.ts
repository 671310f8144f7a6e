/** Finds the images that are pulled with a login, and the nodes that may have to pull them. The module is pure. */

import type { Node, Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { attempt } from "../../../../async/attempt.js";
import { ConstraintError, fitsPlatform, nodeMatches, parseConstraints } from "../../../../model/constraint.js";
import { isClusterImage } from "../../../../model/images/cluster-images.js";
import { parseImage } from "../../../../model/images/image-reference.js";
import { hasCredentialHelper } from "../../../../model/images/registry-logins.js";
import { namedImages, recordedIds } from "../../../../model/images/service-images.js";
import { PULL_LABEL } from "../../../../model/labels/spec-labels.js";
import { acceptsTasks } from "../../../../model/nodes/node-state.js";
import { hasSchedule } from "../../../../model/schedules/labels.js";
import { isJob, wantedTasks } from "../../../../model/service-spec.js";
import { ownerName } from "../../../../model/sidecars.js";
import { slotUser, volumeBinding, volumeUses } from "../../../../model/volumes/volume-use.js";
import { containerOf } from "../../../../model/workload.js";
import type { StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import { hasEngine } from "./image-finder.js";

export interface PullNeed {
  readonly serviceId: string;
  readonly image: string;
  /** The stored login; empty when only the credential helpers of nodes have one. */
  readonly registryAuth: string;
  /** The nodes that may get a task without anybody's doing. */
  readonly nodes: readonly Node[];
}

export function pullNeeds(read: StoreReader): readonly PullNeed[] {
  const nodes = read.all("node").filter(takesContainers);
  return read.all("service").flatMap((service) => {
    const container = containerOf(service.spec?.task);
    if (!container || container.labels[PULL_LABEL] === "never" || !startsTasks(service)) return [];
    const domain = parseImage(container.image)?.domain;
    return namedImages(container).flatMap((image) => {
      const parsed = parseImage(image);
      if (!parsed || isClusterImage(image) || recordedIds(container, image).length > 0) return [];
      const registryAuth = parsed.domain === domain ? (container.pullOptions?.registryAuth ?? "") : "";
      if (registryAuth === "" && !nodes.some((node) => hasCredentialHelper(node, image))) return [];
      return { serviceId: service.id, image, registryAuth, nodes: eligibleNodes(read, service, nodes) };
    });
  });
}

export function takesContainers(node: Node): boolean {
  return acceptsTasks(node) && hasEngine(node);
}

function startsTasks({ spec }: Service): boolean {
  return hasSchedule(spec) || (!isJob(spec) && wantedTasks(spec!) !== 0);
}

export function eligibleNodes(read: StoreReader, service: Service, nodes: readonly Node[]): readonly Node[] {
  const name = ownerName(service.spec?.task);
  const owner = name === undefined ? undefined : read.all("service").find((one) => serviceName(one) === name);
  return allowedBy(read, service, owner ? allowedBy(read, owner, nodes) : nodes);
}

function allowedBy(read: StoreReader, { id, spec }: Service, nodes: readonly Node[]): readonly Node[] {
  // Such tasks stay with their data.
  const isPinned = volumeUses(slotUser(id, spec, 1)).some((use) => volumeBinding(use, spec) === "pinned");
  const homes = isPinned ? new Set(read.find("task", "service", id).map(({ nodeId }) => nodeId)) : undefined;
  return nodesByPlacement(spec, nodes).filter((node) => homes?.has(node.id) ?? true);
}

export function nodesByPlacement(spec: Service["spec"], nodes: readonly Node[]): readonly Node[] {
  const { constraints = [], platforms = [] } = spec?.task?.placement ?? {};
  const parsed = attempt(() => parseConstraints(constraints), ConstraintError);
  return nodes.filter(
    (node) =>
      parsed &&
      nodeMatches(parsed, node) &&
      (platforms.length === 0 || platforms.some((one) => fitsPlatform(one, node.description?.platform))),
  );
}
