/**
 * Tells nodes which tasks get the DNS settings of their engine: all but those of services that version 0.7.0 has run,
 * until they are changed. In a cluster that comes from Docker, all tasks have always had them.
 */
import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { internalLabel } from "../../../../model/labels/label.js";
import { isDockerNode } from "../../../../model/labels/node-labels.js";
import { ONE_OFF_LABEL } from "../../../../model/labels/task-label.js";
import { ENGINE_DNS_LABEL } from "../../../../model/network/engine-dns.js";
import { ACCESS_DEFAULTS_LEVEL, FIRST_LEVEL } from "../../../../model/nodes/levels.js";
import { isDown } from "../../../../model/nodes/node-state.js";
import { containerOf } from "../../../../model/workload.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { StoreReader } from "../../../../store/tables.js";
import { LEVELS, levelOf } from "../../../cluster-level.js";
import type { ServiceWrite } from "../../../control/hooks.js";
import type { Feature } from "../../../feature.js";
import { sameTasks } from "../../../orchestrator/dirty.js";
import { specVersionOf } from "../../../orchestrator/new-task.js";
import { addExtension, jsonCodec, Records, type RecordWriter } from "../../../resource-records.js";

/** By the id of a service, the last version of its specification that keeps the host's resolver. An undo to it brings that resolver back. */
type LastVersions = Readonly<Record<string, number>>;

const KEY = "cluster";
/** Without this record, no service has the engine's settings below the level, and every service has them from then on. */
const HOST_RESOLVERS = new Records(
  "tswarm.host-resolvers",
  "tswarm.v1.HostResolvers",
  jsonCodec<LastVersions>(),
  () => KEY,
);

export const ENGINE_DNS: Feature = {
  labels: [internalLabel(ENGINE_DNS_LABEL, "service")],
  // A node decides when it builds the task's sandbox, so no task is sent again for a change.
  amendment: { selectors: [], amend, concerned: () => [] },
  admission: [{ paths: ["update", "rollback-to"], apply: keepUnlessChanged }],
  record: noteEarlierServices,
  removeService(tx, { id }) {
    const { [id]: removed, ...others } = HOST_RESOLVERS.get(tx, KEY) ?? {};
    if (removed !== undefined) save(tx, others);
  },
  leader: ({ store }) => ({
    // The nodes still show what they ran under the last leader, so even the only host of a swarm shows as Docker's.
    async adopt() {
      if (store.view(isNewlyMigrated)) await store.update((tx) => save(tx, {}));
    },
  }),
};

function amend(task: Task, read: StoreReader): Task {
  const { serviceAnnotations } = task;
  if (!serviceAnnotations || !containerOf(task.spec) || keepsHostResolver(task, read)) return task;
  const labels = { ...serviceAnnotations.labels, [ENGINE_DNS_LABEL]: "true" };
  return { ...task, serviceAnnotations: { ...serviceAnnotations, labels } };
}

function keepsHostResolver(task: Task, read: StoreReader): boolean {
  const versions = HOST_RESOLVERS.get(read, KEY);
  if (!versions) return levelOf(read) < ACCESS_DEFAULTS_LEVEL;
  const runService = read.get("service", task.annotations?.labels[ONE_OFF_LABEL] ?? "");
  const last = versions[runService?.id ?? task.serviceId];
  return last !== undefined && specVersionOf(runService ?? task) <= last;
}

function isNewlyMigrated(read: StoreReader): boolean {
  if (levelOf(read) >= ACCESS_DEFAULTS_LEVEL || HOST_RESOLVERS.get(read, KEY)) return false;
  return read.all("node").some((node) => isDockerNode(node.description) && !isDown(node));
}

/** Records the services that exist when the level rises. */
function noteEarlierServices(changes: readonly StoreEvent[], tx: RecordWriter): void {
  if (!changes.some(reachesLevel) || HOST_RESOLVERS.get(tx, KEY)) return;
  const versions = tx
    .all("service")
    .filter(({ spec }) => containerOf(spec?.task))
    .map((service) => [service.id, Math.max(specVersionOf(service), service.previousSpecVersion?.index ?? 0)]);
  if (versions.length > 0) save(tx, Object.fromEntries(versions));
}

function reachesLevel(change: StoreEvent): boolean {
  if (change.kind !== "resource" || change.object.kind !== LEVELS.kind) return false;
  const before = change.previous ? LEVELS.of(change.previous).level : FIRST_LEVEL;
  return before < ACCESS_DEFAULTS_LEVEL && LEVELS.of(change.object).level >= ACCESS_DEFAULTS_LEVEL;
}

/** An update that replaces no task begins nothing, or added replicas would resolve other names than the rest. */
function keepUnlessChanged(service: Service, { stored }: ServiceWrite, tx: RecordWriter): Service {
  const versions = HOST_RESOLVERS.get(tx, KEY);
  const last = versions?.[service.id];
  if (last !== undefined && stored && specVersionOf(stored) <= last && sameTasks(stored, service)) {
    save(tx, { ...versions, [service.id]: Math.max(last, specVersionOf(service)) });
  }
  return service;
}

function save(tx: RecordWriter, versions: LastVersions): void {
  addExtension(tx, HOST_RESOLVERS.kind);
  HOST_RESOLVERS.put(tx, versions);
}
