/**
 * Decides whose route checks are strict, so that 403 and 404 fail where a page has answered. No specification says so,
 * because Docker's commands would then get the rule too, or seem to drop it.
 */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { type Release, Release_State as State } from "../../../../api/generated/tswarm/v1/releases.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import { stackOf } from "../../../../model/labels/stack-labels.js";
import { hasComposeMeaning } from "../../../../model/stacks/compose-meaning.js";
import { isGood } from "../../../../model/stacks/releases.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { StrictChecks } from "../../../orchestrator/task-hooks.js";
import { matchesRelease } from "../../monitoring/history/release-comparison.js";
import { RELEASES, releasesOf } from "../../monitoring/history/release-records.js";
import { activeDeployment, DEPLOYMENTS } from "../../stacks/deployments/records.js";

export const STRICT_CHECKS: StrictChecks = { servicesIn, records: [RELEASES.selector, DEPLOYMENTS.selector] };

/**
 * A project's checks are always strict. Those of another stack are strict while tsctl deploys it, and for as long as a
 * service is as a failed release has left it.
 */
function servicesIn(read: StoreReader): (service: Service) => boolean {
  const newestReleases = new Map<string, Release | undefined>();
  return (service) => {
    if (hasComposeMeaning(service.spec?.annotations?.labels)) return true;
    const stack = stackOf(service);
    if (!stack) return false;
    if (activeDeployment(read, stack)) return true;
    const newest = getOrAdd(newestReleases, stack, () => releasesOf(read, stack).at(-1));
    if (!newest || isGood(newest) || newest.undone) return false;
    return newest.state === State.UNFINISHED || matchesRelease(read, service, newest);
  };
}
