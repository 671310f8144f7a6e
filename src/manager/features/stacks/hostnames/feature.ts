/** A replica of `tsctl up` that writes to a volume keeps its host name: see src/model/stacks/kept-hostname.ts. */
import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { stackOf } from "../../../../model/labels/stack-labels.js";
import { HOSTNAME_LABEL } from "../../../../model/labels/task-label.js";
import { hasComposeMeaning } from "../../../../model/stacks/compose-meaning.js";
import { takeoverConfigName, takeoverIn } from "../../../../model/stacks/takeover-record.js";
import { tasksAtOnce, volumeUses } from "../../../../model/volumes/volume-use.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import type { Feature } from "../../../feature.js";
import type { TaskHooks } from "../../../orchestrator/task-hooks.js";
import { addExtension, jsonCodec, Records, type RecordWriter } from "../../../resource-records.js";
import { isOnNode } from "../../../task-rules/task-life.js";
import {
  derivedName,
  mayFollow,
  type Names,
  nameOf,
  needsHostname,
  observeNames,
  slotOf,
  withNameFor,
} from "./plan.js";

interface ServiceNames {
  /** The service's name, which is the same after `tsctl down`. */
  readonly service: string;
  readonly names: Names;
}

export const HOSTNAMES = new Records(
  "tswarm.hostnames",
  "tswarm.v1.Hostnames",
  jsonCodec<ServiceNames>(),
  ({ service }) => service,
);

const HOSTNAME = /^[\w.-]{1,64}$/;

export const KEPT_HOSTNAMES: Feature = {
  tasks: { claimHostname },
  admission: [
    {
      paths: ["create", "update"],
      apply(service, { stored }, tx) {
        if (stored) remember(tx, stored);
        else save(tx, service, takenNames(tx, service));
        return service;
      },
    },
  ],
  removeService(tx, service) {
    const name = serviceName(service);
    const isDerived = remember(tx, service).every(
      ({ slot, hostname }, at) => slot === String(at + 1) && hostname === derivedName(name, slot),
    );
    if (isDerived && isOfUp(service)) HOSTNAMES.remove(tx, name);
  },
  leader: ({ store }) => ({
    // The tasks of an earlier leader tell their names only while they are in the store.
    async adopt() {
      const services = store.view((read) => read.all("service").filter(isOfUp));
      await store.batch(services, (tx, service) => void remember(tx, service));
    },
  }),
};

function claimHostname(tx: RecordWriter, task: Task, hooks: TaskHooks): Readonly<Record<string, string>> | undefined {
  const service = needsHostname(task) && tx.get("service", task.serviceId);
  if (!service) return undefined;
  const replicas = volumeUses(task).some(({ isPerSlot }) => isPerSlot) ? 0 : (tasksAtOnce(service.spec) ?? 0);
  const names = withNameFor(remember(tx, service), task, tx.find("task", "service", service.id), replicas);
  save(tx, service, names);
  const { hostname } = names.find(({ slot }) => slot === slotOf(task))!;
  const isExclusive = hooks.isExclusive(tx, service, task.slot);
  // A task of the service's removed namesake may still be stopping.
  const isFree = tx
    .all("task")
    .filter((one) => one.serviceAnnotations?.name === serviceName(service) && isOnNode(one) && nameOf(one) === hostname)
    .every((holder) => mayFollow(task, holder, tx.get("node", holder.nodeId), isExclusive));
  return { [HOSTNAME_LABEL]: isFree ? hostname : "" };
}

function isOfUp({ spec }: Service): boolean {
  return hasComposeMeaning(spec?.annotations?.labels);
}

function remember(tx: RecordWriter, service: Service): Names {
  if (!isOfUp(service)) return [];
  const stored = HOSTNAMES.get(tx, serviceName(service))?.names ?? [];
  const names = observeNames(stored, tx.find("task", "service", service.id));
  save(tx, service, names);
  return names;
}

function save(tx: RecordWriter, service: Service, names: Names): void {
  if (names.length === 0) return;
  addExtension(tx, HOSTNAMES.kind);
  HOSTNAMES.put(tx, { service: serviceName(service), names });
}

/** Returns the names of the containers that a new service takes over. */
function takenNames(read: StoreReader, service: Service): Names {
  const stack = isOfUp(service) && stackOf(service);
  const record = stack ? takeoverIn(read.find("config", "name", nameKey(takeoverConfigName(stack)))[0]) : undefined;
  if (!record || record === "damaged" || record.isDone) return [];
  const own = record.hostnames.filter((one) => one.service === serviceName(service) && HOSTNAME.test(one.hostname));
  const names = [...new Set(own.map(({ hostname }) => hostname))];
  if (service.spec?.mode?.$case === "global")
    return names.slice(0, 1).map((hostname) => ({ slot: record.nodeId, hostname }));
  return names.map((hostname, at) => ({ slot: String(at + 1), hostname }));
}
