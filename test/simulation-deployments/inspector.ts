/** Looks into the fake hosts and the leader's state, for the rules that a real cluster cannot serve. */
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { releasesOf } from "../../src/manager/features/monitoring/history/release-records.js";
import { findRevision } from "../../src/manager/features/monitoring/history/revision-records.js";
import { replicasOf } from "../../src/manager/task-rules/shared-sandboxes.js";
import type { StoreReader } from "../../src/store/tables.js";
import { variableOf } from "./application.js";
import type { Host } from "./host.js";
import type { Inspector } from "./site.js";
import { visit } from "./visitor.js";

export function inspectorOf(hosts: readonly Host[], read: StoreReader, stack: string): Inspector {
  return {
    visit: (service) => visit(hosts, service),
    versions() {
      const lasting = read
        .all("service")
        .filter((one) => replicasOf(one) && variableOf(one.spec?.task, "ROLE") !== "migration");
      const tasks = hosts
        .flatMap((host) => host.tasks)
        .filter(({ status, desiredState }) => status!.state === TaskState.RUNNING && desiredState <= TaskState.RUNNING);
      return new Map(
        lasting.map(({ id, spec }) => [
          variableOf(spec?.task, "SERVICE"),
          tasks.flatMap((task) => (task.serviceId === id ? variableOf(task.spec, "VERSION") : [])),
        ]),
      );
    },
    versionIn(number, service) {
      const release = releasesOf(read, stack).find((one) => one.number === number);
      const released = release?.services.find(({ name }) => name === `${stack}_${service}`);
      return released && variableOf(findRevision(read, released.id, released.revision)?.revision.spec?.task, "VERSION");
    },
  };
}
