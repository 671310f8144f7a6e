/** Tells from the tasks of a stack which release each of its services runs. */
import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { Release, RunningReleases } from "../../../../api/generated/tswarm/v1/releases.js";
import { isJob } from "../../../../model/service-spec.js";
import { isGood } from "../../../../model/stacks/releases.js";
import { hasFinished } from "../../../../model/stacks/runs-once.js";
import { isSameTask } from "../../../../model/task-meaning.js";
import { isRunningWanted } from "../../../../model/task-states.js";
import type { StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import { matchesRelease, releasedAs, runsOnce } from "./release-comparison.js";
import { releasesOf, servicesOf } from "./release-records.js";
import { findRevision } from "./revision-records.js";

export function runningReleases(read: StoreReader, stack: string): RunningReleases {
  const all = releasesOf(read, stack).toReversed();
  // A failed release also lists the services that it has not changed. Those belong to an earlier one.
  const sinceGood = all.slice(0, all.findIndex(isGood) + 1 || all.length);
  const releases = [...sinceGood.toReversed(), ...all];
  const entries = servicesOf(read, stack).map((service) => {
    const tasks = read.find("task", "service", service.id);
    const running = tasks.filter(isRunningWanted);
    const numbers =
      running.length > 0
        ? running.map((task) => numberOf(read, service, task.spec, releases))
        : [numberOf(read, service, service.spec!.task, releases)];
    const spec = service.spec!;
    const needsNoTask = isJob(spec) || runsOnce(spec, all.slice(0, 1), tasks) || tasks.some(hasFinished);
    return {
      service: serviceName(service),
      numbers: [...new Set(numbers)].sort((a, b) => a - b),
      isDown: running.length === 0 && !needsNoTask,
    };
  });
  return { entries };
}

function numberOf(read: StoreReader, service: Service, spec: Task["spec"], releases: readonly Release[]): number {
  const hasTask = (release: Release): boolean => {
    const released = releasedAs(release, serviceName(service));
    const kept = released && findRevision(read, released.id, released.revision)?.revision.spec?.task;
    // A restart changes only this counter.
    return kept !== undefined && isSameTask({ ...kept, forceUpdate: spec?.forceUpdate ?? 0 }, spec);
  };
  const whole = isSameTask(spec, service.spec?.task) && releases.find((one) => matchesRelease(read, service, one));
  return (whole || releases.find(hasTask))?.number ?? 0;
}
