/** Warns before stopped services start with the version of a failed release. */
import { ReleasesService, Release_State as State } from "../../api/generated/tswarm/v1/releases.js";
import { isFoundRelease, lastWorking, releaseName } from "../../model/stacks/releases.js";
import { tsctl } from "../../model/text/shell-quote.js";
import { unlessFailed } from "../../operations/failure.js";
import { serviceName } from "../../operations/objects.js";
import type { OpenProject, ProjectService } from "./project-services.js";

export async function failedVersionWarnings(
  { connection, stack }: OpenProject,
  stopped: readonly ProjectService[],
): Promise<readonly string[]> {
  if (stopped.length === 0) return [];
  const answer = await unlessFailed(connection.call(ReleasesService.list, { stack, includesRunning: true }));
  const { releases = [], running } = answer ?? {};
  const good = lastWorking(releases);
  const rollback = tsctl(`stack rollback --to ${good}`, stack);
  const advice =
    good === undefined
      ? ""
      : `; to return the stack to ${releaseName(good, isFoundRelease(releases, good))}, run "${rollback}"`;
  return stopped.flatMap(({ name, live }) => {
    const numbers = running?.entries.find(({ service }) => service === serviceName(live!))?.numbers;
    const failed = releases.find(({ number, state }) => state === State.FAILED && numbers?.includes(number));
    return failed
      ? `service ${name} starts with the version of release ${failed.number}, which has failed${advice}`
      : [];
  });
}
