/** Applies the rule for versions to an upgrade: a release runs only beside its neighbours, and none below the cluster's level. Pure. */
import { FIRST_LEVEL, isBeforeRelease, OWN_LEVEL, PREVIOUS_RELEASE, releaseOfLevel } from "../../model/nodes/levels.js";
import { compareVersions, releaseOf, releasesBetween } from "../../packages/version.js";
import type { NodeFacts } from "./cluster.js";

/** Says why no host of a cluster may get the version. */
export function targetProblem(version: string, level: number): string | undefined {
  if (level > OWN_LEVEL) return `the cluster has level ${level}, which is newer than this tsctl; update tsctl`;
  const release = releaseOf(version);
  const oldest = releaseOfLevel(level);
  if (level > FIRST_LEVEL && isBeforeRelease(release, oldest)) {
    return `tswarm ${release} cannot run in this cluster, whose level has risen to ${level} and needs ${oldest} or later; the way back is a recovery from backups; see "Downgrade" in docs/upgrade.md`;
  }
  if (!isBeforeRelease(release, PREVIOUS_RELEASE)) return undefined;
  return `this tsctl installs no release before ${PREVIOUS_RELEASE}; go one release at a time; to install ${release}, use an older tsctl`;
}

/** Whether a node's tswarm cannot run beside the version. */
export function isFarFrom({ isDocker, version: has }: NodeFacts, version: string): boolean {
  return (
    !isDocker && has !== "" && (isBeforeRelease(has, PREVIOUS_RELEASE) || releasesBetween(has, version).length > 0)
  );
}

/** Says why a host that runs one version cannot be given another in a rolling upgrade, and names the steps between. */
export function largeStepProblem(has: string, version: string): string {
  const [from, to] = [releaseOf(has), releaseOf(version)];
  const [next, ...later] = releasesBetween(has, version);
  if (next === undefined) return `this node runs tswarm ${from}, which this tsctl cannot upgrade; use tsctl ${to}`;
  const found = `this node runs tswarm ${from}, which is more than one release from ${to}`;
  const then = later.map((release) => `, then to ${release}`).join("");
  if (compareVersions(has, version) > 0) return `${found}; first downgrade to ${next}${then}`;
  return `${found}; first upgrade to ${next}${then}, with the tsctl of that release; to skip releases, the hosts must be stopped, as "Skip releases" in docs/upgrade.md describes`;
}
