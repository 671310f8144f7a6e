/** Ports that are published on some addresses only. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_PublishMode as PublishMode } from "../../api/generated/docker/swarmkit/v1/types.js";
import { RESTRICTED_PORTS } from "../../model/docker-limits.js";
import { PUBLISH_LABEL, PUBLISH_LABELS, portKey, restrictionOf, restrictsPorts } from "../../model/publish-label.js";
import { openingWarnings } from "../../model/publish-opening.js";
import { isSameEndpoint } from "../../model/task-meaning.js";
import { type DryRun, WITH_ROLLBACK } from "../control/hooks.js";
import { serviceOpenings } from "../events/service-events.js";
import type { Feature } from "../feature.js";
import { serviceName } from "../names.js";
import { checkPublishAddresses } from "./checks.js";

export const PUBLISH_ADDRESSES: Feature = {
  labels: PUBLISH_LABELS,
  use: {
    capability: "publish-address",
    byService: ({ spec }) => restrictsPorts(spec) && RESTRICTED_PORTS,
    isSame: (spec, before) =>
      spec.annotations?.labels[PUBLISH_LABEL] === before?.annotations?.labels[PUBLISH_LABEL] &&
      isSameEndpoint(spec.endpoint, before?.endpoint),
    guardsRollback: true,
    onReturn: ({ worker, servicesElsewhere }) =>
      (worker ? servicesElsewhere.filter(restrictsMeshPort) : []).map((service) => ({
        subject: `service ${serviceName(service)}`,
        text: "Docker's nodes do not open the ports that it publishes on one address",
        isRefusal: false,
      })),
  },
  admission: [{ paths: WITH_ROLLBACK, check: checkPublishAddresses }],
  reviewDryRun: takenPortWarnings,
  openings: (changes) => serviceOpenings(changes, openingWarnings),
};

/** Names the restricted ports that another service takes and opens, as when a service is renamed. */
function takenPortWarnings({ writes, before }: DryRun): readonly string[] {
  const publishing = writes.filter(({ spec }) => spec.endpoint?.ports.length);
  const holders = publishing.length > 0 ? before.all("service").filter(({ spec }) => restrictsPorts(spec)) : [];
  return publishing.flatMap(({ serviceId, spec }) =>
    holders.flatMap(({ id, spec: held }) => {
      const keys = new Set(id === serviceId ? [] : held!.endpoint?.ports.map(portKey));
      const takes = spec.endpoint!.ports.some((port) => port.publishedPort !== 0 && keys.has(portKey(port)));
      return (takes ? openingWarnings(held, spec) : []).map((text) => `service ${spec.annotations?.name}: ${text}`);
    }),
  );
}

function restrictsMeshPort({ spec }: Service): boolean {
  const { addressesOf } = restrictionOf(spec);
  return (spec?.endpoint?.ports ?? []).some((port) => port.publishMode === PublishMode.INGRESS && addressesOf(port));
}
