/** Finds what Docker could not run, or would run less safely, once a host has returned to it. The module is pure. */

import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_PublishMode as PublishMode } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { ReturningHost } from "../../manager/docker-guards/feature-use.js";
import { dockerLimitsOf, usesOf } from "../../manager/docker-guards/feature-use.js";
import { FEATURES } from "../../manager/features.js";
import { containerHolder } from "../../manager/task-rules/own-container.js";
import { isOnNode, isWanted } from "../../manager/task-rules/task-life.js";
import { clusterLimits, type DockerLimit, networkLimits } from "../../model/docker/docker-limits.js";
import { networkName, serviceName } from "../../operations/objects.js";
import { pinOf, tasksOf } from "../bound-volumes.js";
import { hostsOf, isManager } from "../order.js";
import { type Survey, sideOf } from "../survey.js";
import { type Remark, refusal, warning } from "./findings.js";

/**
 * A manager may become the leader, so everything counts for it. A worker endangers only what runs on it, or is called from it.
 * @param moving the host that returns now; undefined when all are checked
 */
export function returnFindings(survey: Survey, moving: Node | undefined): readonly Remark[] {
  // The only host returns to the objects that Docker had.
  if (hostsOf(survey).length === 1) return [];
  const mayLead = !moving || isManager(moving);
  const here = survey.tasks.filter((task) => task.nodeId === moving?.id && isWanted(task) && isOnNode(task));
  const usedHere = new Set(
    here.flatMap((task) => [task.serviceId, ...task.networks.map(({ network }) => network?.id)]),
  );
  const judge = (subject: string, limits: readonly DockerLimit[], isUsedHere: boolean) =>
    limits.flatMap(({ what, lackedBy, effect, isHarmless, volume }) => {
      const isConcerned = mayLead || lackedBy === "caller" || (lackedBy === "node" && isUsedHere);
      // Holds take the place of pins.
      if (!isConcerned || volume !== undefined) return [];
      const text = `it uses ${what}, and ${effect}`;
      const remedy =
        mayLead || lackedBy === "caller"
          ? "remove this setting first"
          : "remove this setting first, or keep its tasks off this host";
      return [isHarmless ? warning(subject, text) : refusal(subject, `${text}; ${remedy}`)];
    });
  const host: ReturningHost = {
    worker: mayLead ? undefined : moving,
    services: survey.services,
    servicesElsewhere: survey.services.filter(({ id }) => !usedHere.has(id)),
    tasks: survey.tasks,
    cluster: survey.cluster.spec,
    ingress: survey.ingress,
    backups: survey.backups,
    notifications: survey.notifications,
    deployments: survey.deployments,
    pins: survey.pins,
    pinOf: (volume) => pinOf(survey, volume),
  };
  return [
    ...judge("cluster", clusterLimits(survey.cluster.spec), true),
    ...survey.networks.flatMap((one) => judge(`network ${networkName(one)}`, networkLimits(one), usedHere.has(one.id))),
    ...survey.services.flatMap((one) =>
      judge(`service ${serviceName(one)}`, dockerLimitsOf(one, FEATURES), usedHere.has(one.id)),
    ),
    ...(mayLead ? survey.services.flatMap(ofPortOrder) : []),
    ...usesOf(FEATURES)
      .flatMap((use) => [...(use.onReturn?.(host) ?? [])])
      .map(({ subject, text, isRefusal }) => (isRefusal ? refusal : warning)(subject, text)),
    ...(mayLead ? [] : ofStoppedProjects(survey, moving)),
  ];
}

/** A project's task that runs on the worker is refused above. One that has ended holds its replica's container. */
function ofStoppedProjects(survey: Survey, worker: Node): readonly Remark[] {
  const text =
    "a stopped replica will lose its container on this host, with the files that it has outside of volumes; Docker's nodes run no tasks of a project";
  return survey.services.flatMap((service) => {
    const slots = [...Map.groupBy(tasksOf(survey, service), ({ slot, nodeId }) => slot || nodeId).values()];
    const holders = slots.flatMap((slot) => containerHolder(slot) ?? []);
    const isLost = holders.some((task) => task.nodeId === worker.id && !(isWanted(task) && isOnNode(task)));
    return isLost ? warning(`service ${serviceName(service)}`, text) : [];
  });
}

/** Names what ends for the whole cluster with the first of Docker's nodes. */
export function firstReturnFindings(survey: Survey): readonly Remark[] {
  const { nodes, backups } = survey;
  if (hostsOf(survey).length === 1 || nodes.some((node) => sideOf(node) === "docker")) return [];
  const ended = [
    "new databases and projects do not keep their anonymous volumes",
    "no further service is kept with a local directory",
    "new replicas of a service may start on other nodes, with empty volumes",
    "new projects get a new container at each start",
    '"tsctl down" removes the releases of a project',
    ...(backups?.targets.length ? ["backups stop tasks instead of freezing them"] : []),
  ];
  const text = `some defaults that protect data are off while a node runs Docker; ${ended.join("; ")}`;
  return [warning("cluster", text)];
}

/** Each new Docker leader lists the ports that it chose last, and Docker's nodes take tasks with another order of ports for another service. */
function ofPortOrder(service: Service): readonly Remark[] {
  const ports = (service.spec?.endpoint?.ports ?? []).filter(({ publishMode }) => publishMode === PublishMode.INGRESS);
  const firstChosen = ports.findIndex(({ publishedPort }) => publishedPort === 0);
  if (firstChosen < 0 || firstChosen > ports.findLastIndex(({ publishedPort }) => publishedPort !== 0)) return [];
  const text =
    "Docker's leader will reorder the ports of the service; the ports may then refuse connections while tasks are replaced";
  return [
    warning(
      `service ${serviceName(service)}`,
      `${text}; to avoid that, set the published port of each port explicitly before the move, instead of letting Docker choose one`,
    ),
  ];
}
