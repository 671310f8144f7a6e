/** Begins the default that a published port does not let a task out of its internal networks. */
import { answersOnly, publishesFromInternal } from "../../../../model/network/internal-tasks.js";
import type { AdmissionStep } from "../../../control/hooks.js";
import { isOwnChoice } from "../../../control/own-choice.js";
import { mayBeginAccessDefault } from "../../../derived-defaults.js";
import type { Feature } from "../../../feature.js";
import { INTERNAL_SERVICES, networksAndPorts } from "../../../internal-services.js";
import { addExtension } from "../../../resource-records.js";

const BEGIN_DEFAULT: AdmissionStep = {
  paths: ["create", "update"],
  apply(service, write, tx) {
    if (!publishesFromInternal(service.spec, (id) => tx.get("network", id)?.spec)) return service;
    const now = networksAndPorts(service.spec);
    const before = write.stored && networksAndPorts(write.stored.spec);
    if (now === before || !isOwnChoice(write, tx) || !mayBeginAccessDefault(tx)) return service;
    const { earlier } = INTERNAL_SERVICES.get(tx, service.id) ?? { earlier: before };
    addExtension(tx, INTERNAL_SERVICES.kind);
    INTERNAL_SERVICES.put(tx, { serviceId: service.id, earlier: earlier === now ? undefined : earlier });
    return service;
  },
};

export const INTERNAL_WITH_PORTS: Feature = {
  admission: [BEGIN_DEFAULT],
  removeService: (tx, { id }) => INTERNAL_SERVICES.remove(tx, id),
  plugin: (task) => answersOnly(task) && { type: "Feature", name: "published ports on internal networks" },
};
