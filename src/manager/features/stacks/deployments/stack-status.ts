/** Computes for `tsctl why` how each stack differs from its releases, and where a rollback would lead. */

import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import {
  type StackStatus,
  Deployment_State as State,
  type WayBack,
} from "../../../../api/generated/tswarm/v1/deployments.js";
import type { Release } from "../../../../api/generated/tswarm/v1/releases.js";
import { compareTimes } from "../../../../api/time.js";
import { isOver } from "../../../../model/stacks/deployments.js";
import { isStopped } from "../../../../model/stacks/handover-stop.js";
import { isFoundRelease, sinceDown } from "../../../../model/stacks/releases.js";
import { stateOf } from "../../../../model/task-states.js";
import { hasRecentUpdate } from "../../../../model/updates/recent-update.js";
import type { StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import { matchesRelease, runsOnce } from "../../monitoring/history/release-comparison.js";
import { RELEASES, stackOf } from "../../monitoring/history/release-records.js";
import { defaultTarget, obstacleOf, undoneRelease } from "../../monitoring/history/release-rollback.js";
import { stepJobOf } from "../../tasks/pre-start/step-job.js";
import { halfRelease } from "./half-deployed-release.js";
import { missingServices } from "./missing-services.js";
import { deploymentsOf } from "./records.js";

/** @param only empty for all stacks that have a release */
export function stackStatuses(read: StoreReader, only: string, nowMs: number): readonly StackStatus[] {
  const all = RELEASES.all(read)
    .filter(({ stack }) => only === "" || stack === only)
    .sort((a, b) => a.number - b.number);
  const servicesByStack = Map.groupBy(all.length > 0 ? read.all("service") : [], stackOf);
  const deployments = Map.groupBy(deploymentsOf(read, only), ({ stack }) => stack);
  return [...Map.groupBy(all, ({ stack }) => stack)].flatMap(([stack, listed]) => {
    const releases = sinceDown(listed);
    if (releases.length === 0) return [];
    const services = servicesByStack.get(stack) ?? [];
    // A later deployment that changed nothing makes no release, but shows that the stack is as intended.
    const isIntended = deployments
      .get(stack)
      ?.some(
        (one) => !isOver(one) || (one.state === State.SUCCEEDED && compareTimes(one.time, releases.at(-1)!.time) > 0),
      );
    const half = isIntended ? undefined : halfRelease(read, services, releases);
    const mayGoBack = half || services.some((one) => hasRecentUpdate(one, nowMs) || isStopped(one.spec));
    const missing = missingServices(read, services, releases);
    return { stack, half, missing, wayBack: mayGoBack ? wayBack(read, services, releases) : undefined };
  });
}

function wayBack(read: StoreReader, services: readonly Service[], releases: readonly Release[]): WayBack | undefined {
  const number = defaultTarget(read, releases[0]!.stack);
  const [target, next] = releases.filter((one) => number !== undefined && one.number >= number);
  if (!target) return undefined;
  const changed = new Set(services.filter((one) => !matchesRelease(read, one, target)));
  const isSchemaMigration = ({ spec }: Service): boolean => runsOnce(spec!, [target, releases.at(-1)!]);
  const completed = (job: Service | undefined) =>
    job ? read.find("task", "service", job.id).filter((task) => stateOf(task) === TaskState.COMPLETE) : [];
  const ranSchemaMigration = (service: Service): boolean => {
    if (isSchemaMigration(service))
      return (
        changed.has(service) &&
        completed(service).some((task) => task.specVersion?.index === service.specVersion?.index)
      );
    // A pre-start step's changes to the data remain even if its service was rolled back since.
    const starts = [next?.time, changed.has(service) && service.updateStatus?.startedAt];
    return completed(stepJobOf(read, service)).some(({ meta }) =>
      starts.some((start) => start && compareTimes(meta?.createdAt, start) >= 0),
    );
  };
  return {
    release: target.number,
    services: obstacleOf(read, target, releases)
      ? []
      : [...changed].filter((one) => !isSchemaMigration(one)).map(serviceName),
    migrations: services.filter(ranSchemaMigration).map(serviceName),
    isFound: isFoundRelease(releases, target.number) || undefined,
    needsTarget: undoneRelease(read, target.stack) && true,
  };
}
