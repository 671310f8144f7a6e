/** Lets nodes choose the numbers that ports in host mode lack, and keeps other services from taking those numbers. */
import { taskLabel } from "../../../../model/labels/task-label.js";
import { portsText } from "../../../../model/network/listed-ports.js";
import { ACCESS_DEFAULTS_LEVEL } from "../../../../model/nodes/levels.js";
import { chosenPorts } from "../../../../model/ports/free-ports.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import { portKey, type StoreReader } from "../../../../store/tables.js";
import { nodeNameOf } from "../../../calls/names.js";
import { requireLevel } from "../../../cluster-level.js";
import type { AdmissionStep, DryRun, ServiceWrite } from "../../../control/hooks.js";
import { isOwnChoice } from "../../../control/own-choice.js";
import type { Feature } from "../../../feature.js";
import { FREE_PORT_SERVICES } from "../../../free-ports.js";
import { addExtension } from "../../../resource-records.js";
import { addedPorts } from "../../../task-rules/port-needs.js";
import { isOnNode, isWanted } from "../../../task-rules/task-life.js";
import { beginningFreePorts, portsToChoose } from "./beginning.js";

const BEGIN: AdmissionStep = {
  paths: ["create", "update", "dry-run"],
  verify(write, read) {
    if (!isOwnChoice(write, read)) return;
    const isNew = portsToChoose(write.spec, read).length > portsToChoose(write.stored?.spec, read).length;
    if (isNew) requireLevel(read, ACCESS_DEFAULTS_LEVEL, "a port in host mode without a published port");
    checkNotChosen(write, read);
  },
  apply(service, write, tx) {
    if (beginningFreePorts(write, tx).length === 0) return service;
    addExtension(tx, FREE_PORT_SERVICES.kind);
    FREE_PORT_SERVICES.put(tx, { serviceId: service.id });
    return service;
  },
};

export const FREE_PORTS: Feature = {
  admission: [BEGIN],
  noteDryRun,
  removeService: (tx, { id }) => FREE_PORT_SERVICES.remove(tx, id),
};

function noteDryRun({ writes, read }: DryRun): readonly string[] {
  return writes.flatMap((write) => {
    const ports = portsToChoose(write.stored?.spec, read).length > 0 ? beginningFreePorts(write, read) : [];
    if (ports.length === 0) return [];
    return `service ${write.spec.annotations?.name}: each new task opens a free port of its node for ${portsText(ports)}`;
  });
}

/** @throws StatusError (INVALID_ARGUMENT) */
function checkNotChosen({ spec, stored, serviceId }: ServiceWrite, read: StoreReader): void {
  const added = new Set(addedPorts(spec.endpoint?.ports ?? [], stored).map(portKey));
  if (added.size === 0) return;
  const others = FREE_PORT_SERVICES.all(read).filter((one) => one.serviceId !== serviceId);
  for (const task of others.flatMap((one) => read.find("task", "service", one.serviceId))) {
    const port = isOnNode(task) && isWanted(task) && chosenPorts(task).find((one) => added.has(portKey(one)));
    if (!port) continue;
    throw invalidArgument(
      `${portsText([port])} is in use by task ${taskLabel(task)} on node ${nodeNameOf(read, task.nodeId)}; publish another port`,
    );
  }
}
