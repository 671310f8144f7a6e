/** Finds what Docker could not run, or would run less safely, once a host has returned to it. The module is pure. */
import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_PublishMode as PublishMode } from "../../api/generated/docker/swarmkit/v1/types.js";
import { networkName, nodeName, serviceName } from "../../client/objects.js";
import { isOnNode, isWanted } from "../../manager/task-life.js";
import {
  clusterLimits,
  cronjobLimits,
  type DockerLimit,
  networkLimits,
  serviceLimits,
} from "../../model/docker-limits.js";
import { restrictionOf } from "../../model/publish-label.js";
import { pinOf } from "../bound-volumes.js";
import { hostsOf, isManager } from "../order.js";
import type { Survey } from "../survey.js";
import { type Finding, refusal, warning } from "./findings.js";

/**
 * A manager may become the leader, so everything counts for it. A worker endangers only what runs on it, or is called from it.
 * @param moving the host that returns now; undefined when all are checked
 */
export function returnFindings(survey: Survey, moving: Node | undefined): readonly Finding[] {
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
      const remedy = mayLead || lackedBy === "caller" ? "do without that" : "do without that, or keep it off this host";
      return [isHarmless ? warning(subject, text) : refusal(subject, `${text}: ${remedy}`)];
    });
  return [
    ...judge("cluster", clusterLimits(survey.cluster.spec), true),
    ...survey.networks.flatMap((one) => judge(`network ${networkName(one)}`, networkLimits(one), usedHere.has(one.id))),
    ...survey.services.flatMap((one) =>
      judge(`service ${serviceName(one)}`, [...serviceLimits(one.spec), ...cronjobLimits(one)], usedHere.has(one.id)),
    ),
    ...(mayLead ? ofManager(survey) : ofWorker(survey, moving, usedHere)),
  ];
}

/** The managers refuse to promote one of Docker's nodes beside the ingress or a backup target, so the move could not end. */
function ofManager({ services, backups, ingress }: Survey): readonly Finding[] {
  const text = `its ingress is enabled, and Docker's managers renew no certificates: run "tsctl ingress disable" first`;
  return [
    ...services.flatMap(ofPortOrder),
    ...(backups?.targets ?? []).map(({ name }) => ofBackupTarget(name)),
    ...(ingress?.settings?.isEnabled ? [refusal("cluster", text)] : []),
  ];
}

/** @param usedHere has the ids of the services that run on the worker */
function ofWorker(survey: Survey, worker: Node, usedHere: ReadonlySet<string | undefined>): readonly Finding[] {
  const isProxy = survey.ingress?.proxies.some(({ nodeId }) => nodeId === worker.id);
  const proxy = `it is a proxy of the ingress, and Docker's nodes serve no routes: exclude it with "tsctl ingress enable --constraint"`;
  const backedUp = (survey.backups?.statuses ?? []).filter(
    ({ volume, schedule }) => schedule !== "" && pinOf(survey, volume)?.nodeId === worker.id,
  );
  const backup =
    "its backups are scheduled, and Docker's nodes make none: move it to another host, or remove the schedule";
  const closed = survey.services.filter((service) => !usedHere.has(service.id) && restrictsMeshPort(service));
  const port = "Docker's nodes do not open the ports that it publishes on one address";
  return [
    ...(isProxy ? [refusal(`host ${nodeName(worker)}`, proxy)] : []),
    ...[...new Set(backedUp.map(({ volume }) => volume))].map((volume) => refusal(`volume ${volume}`, backup)),
    ...closed.map((service) => warning(`service ${serviceName(service)}`, port)),
  ];
}

function restrictsMeshPort({ spec }: Service): boolean {
  const { addressesOf } = restrictionOf(spec);
  return (spec?.endpoint?.ports ?? []).some((port) => port.publishMode === PublishMode.INGRESS && addressesOf(port));
}

function ofBackupTarget(name: string): Finding {
  const effect = "Docker's managers make no backups, and would give its recovery key to any service";
  return refusal(`backup target ${name}`, `${effect}: run "tsctl backup-target rm ${name}" first`);
}

/** Each new Docker leader lists the ports that it chose last, and Docker's nodes take tasks with another order of ports for another service. */
function ofPortOrder(service: Service): readonly Finding[] {
  const ports = (service.spec?.endpoint?.ports ?? []).filter(({ publishMode }) => publishMode === PublishMode.INGRESS);
  const firstChosen = ports.findIndex(({ publishedPort }) => publishedPort === 0);
  if (firstChosen < 0 || firstChosen > ports.findLastIndex(({ publishedPort }) => publishedPort !== 0)) return [];
  const text = "Docker's leader will reorder its ports, which may then refuse connections while tasks are replaced";
  return [warning(`service ${serviceName(service)}`, `${text}: give each published port a number first`)];
}
