/** Says what becomes of a service that depends on Docker's socket, or has labels of tswarm that Docker has ignored. The module is pure. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { dockerLimitsOf } from "../../manager/docker-guards/feature-use.js";
import { FEATURES } from "../../manager/features.js";
import { chosenSocket, isSocketMount } from "../../model/docker/docker-socket.js";
import { ALLOW_LABELS } from "../../model/network/allow-list-labels.js";
import { allowListOf } from "../../model/network/allow-lists.js";
import { restrictionOf } from "../../model/ports/publish-label.js";
import { isCronjobScheduler } from "../../model/schedules/cronjob-labels.js";
import { containerOf } from "../../model/workload.js";
import { serviceName } from "../../operations/objects.js";
import { type Remark, refusal, warning } from "./findings.js";

const SOCKET =
  "the service mounts Docker's socket; after the move its tasks get tswarm's socket instead, which serves the swarm's API";
const CRONJOB = `after the move, this service goes on starting the jobs that have swarm.cronjob.* labels; to let tswarm's managers start the jobs instead, remove the service after the migration, and run "tsctl job cronjob-labels on"`;

/** @param service of a cluster that has a Docker manager, so that it was written for Docker */
export function afterwardsFindings(service: Service): readonly Remark[] {
  const { spec } = service;
  const subject = `service ${serviceName(service)}`;
  const { problem } = restrictionOf(spec);
  if (problem !== undefined)
    return [
      refusal(
        subject,
        `the service cannot move, because one of its labels is invalid; with that label, tswarm would close all the service's published ports; correct or remove the ${problem}`,
      ),
    ];
  const [ofList] = ALLOW_LABELS.flatMap((label) => allowListOf(label, spec?.annotations?.labels)?.problem ?? []);
  if (ofList !== undefined)
    return [
      refusal(
        subject,
        `the service cannot move, because one of its labels holds an invalid allow list; under tswarm, an invalid list allows no address; correct or remove the ${ofList}`,
      ),
    ];
  const container = containerOf(spec?.task);
  const getsSocket = container?.mounts.some(isSocketMount) && chosenSocket(container.labels) !== "engine";
  // Holds announce the pins.
  const features = dockerLimitsOf({ spec }, FEATURES).filter(({ volume }) => volume === undefined);
  return [
    ...(getsSocket ? [SOCKET] : []),
    ...(isCronjobScheduler(spec) ? [CRONJOB] : []),
    ...features.map(
      ({ what, isHarmless }) =>
        `the service uses ${what}, which takes effect only under tswarm${isHarmless ? "" : ", and prevents a return to Docker"}`,
    ),
  ].map((text) => warning(subject, text));
}
