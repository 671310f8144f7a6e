/** Ports that are published on some addresses only. */

import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_PublishMode as PublishMode } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { RESTRICTED_PORTS } from "../../../../model/docker/docker-limits.js";
import {
  PUBLISH_LABEL,
  PUBLISH_LABELS,
  type PublishingSpec,
  portKey,
  publishingOf,
  restrictionOf,
  restrictsPorts,
} from "../../../../model/ports/publish-label.js";
import { openingWarnings } from "../../../../model/ports/publish-opening.js";
import { isSameEndpoint } from "../../../../model/task-meaning.js";
import { serviceName } from "../../../calls/names.js";
import { type DryRun, WITH_ROLLBACK } from "../../../control/hooks.js";
import { serviceOpenings } from "../../../events/service-events.js";
import type { Feature } from "../../../feature.js";
import { hasEnded } from "../../../task-rules/task-life.js";
import { checkPublishAddresses } from "./checks.js";

export const PUBLISH_ADDRESSES: Feature = {
  labels: PUBLISH_LABELS,
  use: {
    byService: ({ spec }) => restrictsPorts(spec) && RESTRICTED_PORTS,
    isChanged: ({ spec, before }) =>
      spec.annotations?.labels[PUBLISH_LABEL] !== before?.annotations?.labels[PUBLISH_LABEL] ||
      !isSameEndpoint(spec.endpoint, before?.endpoint),
    onReturn: ({ worker, servicesElsewhere }) =>
      (worker ? servicesElsewhere.filter(restrictsMeshPort) : []).map((service) => ({
        subject: `service ${serviceName(service)}`,
        text: "under Docker, this node will not accept connections on the ports that the service publishes on a specific IP address",
        isRefusal: false,
      })),
  },
  admission: [{ paths: WITH_ROLLBACK, check: checkPublishAddresses }],
  reviewDryRun: (run) => [...new Set(takenPortWarnings(run))],
  openings: (changes) => serviceOpenings(changes, openingWarnings),
};

/**
 * Names the restricted ports that a service takes and opens: from another service, as when it is renamed, or from a
 * task that still runs with a port which its service has given up.
 */
function takenPortWarnings({ writes, before }: DryRun): readonly string[] {
  const publishing = writes.filter(({ spec }) => spec.endpoint?.ports.length);
  const holders = publishing.length > 0 ? before.all("service").filter(({ spec }) => restrictsPorts(spec)) : [];
  const addsPort = publishing.some(({ spec, stored }) => newPorts(stored?.spec, spec).length > 0);
  const tasks = addsPort ? before.all("task").filter((task) => !hasEnded(task)) : [];
  const ofTasks = tasks.map(publishingOf).filter(restrictsPorts);
  return publishing.flatMap(({ serviceId, spec, stored }) => {
    const others = holders.filter(({ id }) => id !== serviceId).map((one) => one.spec!);
    return [...having(others, newPorts(undefined, spec)), ...having(ofTasks, newPorts(stored?.spec, spec))]
      .flatMap((held) => openingWarnings(held, spec))
      .map((text) => `service ${spec.annotations?.name}: ${text}`);
  });
}

/** Returns the keys of the ports with fixed numbers that a change adds. */
function newPorts(before: PublishingSpec | undefined, after: PublishingSpec): readonly string[] {
  const known = new Set(before?.endpoint?.ports.map(portKey));
  return (after.endpoint?.ports ?? [])
    .filter((port) => port.publishedPort !== 0 && !known.has(portKey(port)))
    .map(portKey);
}

function having(specs: readonly PublishingSpec[], ports: readonly string[]): readonly PublishingSpec[] {
  const keys = new Set(ports);
  return specs.filter(({ endpoint }) => endpoint?.ports.some((port) => keys.has(portKey(port))));
}

function restrictsMeshPort({ spec }: Service): boolean {
  const { addressesOf } = restrictionOf(spec);
  return (spec?.endpoint?.ports ?? []).some((port) => port.publishMode === PublishMode.INGRESS && addressesOf(port));
}
