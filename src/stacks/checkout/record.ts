/** Decides what the stack's record keeps of a checkout. The module is pure. */
import type { CommitHistory, DeployedCheckout } from "../../api/generated/tswarm/v1/checkout.js";
import { type Release, Release_State as State } from "../../api/generated/tswarm/v1/releases.js";
import { isGood } from "../../model/stacks/releases.js";
import { type Deployed, type Difference, historyDifferences, type ObservedCheckout } from "./compare.js";
import { MAX_ANCESTORS, shortId } from "./git-history.js";
import type { Intent } from "./settings.js";

/**
 * Returns what the record keeps of a checkout that is deployed.
 * @param confirmed the kinds of differences that the user has confirmed
 */
export function nextCheckout(
  observed: ObservedCheckout,
  deployed: Deployed,
  intent: Intent,
  confirmed: ReadonlySet<Difference["kind"]>,
): DeployedCheckout {
  const former = deployed.checkout ?? { files: [], folder: "", variableNames: [] };
  // The services that a command leaves alone go on running the newer commit.
  const staysNewer = !intent.isWhole && historyDifferences(observed.git, former.history).length > 0;
  const history = staysNewer ? former.history : nextHistory(observed.git?.history, former.history);
  if (observed.isImagesOnly) return { ...former, history };

  const givesUp = intent.isWhole && confirmed.has("lost-variable");
  const kept = (deployed.variables ?? []).filter((name) => !givesUp || !observed.missingVariables.includes(name));
  const variableNames = [...new Set([...kept, ...observed.setVariables])].sort();

  // A file is remembered for as long as it matters to a service that the command leaves alone.
  const { present, folder, findings } = observed.files;
  const unsettled = findings.filter(({ kind, settings }) => {
    if (!intent.isWhole) return true;
    const services = confirmed.has(kind) ? [] : [...(settings?.keys() ?? [])];
    // A file that exists may have settings which take effect only later, as those of a network do after `down`.
    const isAtHand = kind === "left-out-files" || kind === "reordered-files";
    return services.some((service) => isAtHand || !intent.services.has(service));
  });
  if (unsettled.length === 0) return { files: [...present], folder, variableNames, history };
  const isOtherBase =
    unsettled.some(({ kind }) => kind === "new-override") || former.files[0]?.path !== present[0]?.path;
  const added = isOtherBase ? [] : present.filter(({ path }) => !former.files.some((one) => one.path === path));
  return { files: [...former.files, ...added], folder: former.folder, variableNames, history };
}

/** A shallow clone adds to what the record knows of the repository, and a folder without git leaves that as it is. */
function nextHistory(own: CommitHistory | undefined, former: CommitHistory | undefined): CommitHistory | undefined {
  if (!own || !former || own.roots.length > 0) return own ?? former;
  const continues = own.commit === former.commit || own.ancestors.includes(shortId(former.commit));
  const ancestors = [...new Set([...own.ancestors, ...(continues ? former.ancestors : [])])].slice(0, MAX_ANCESTORS);
  const isSameRepository = continues || own.remote === former.remote;
  return { ...own, ancestors, roots: isSameRepository ? former.roots : [] };
}

/** After a rollback or a failed release, the commit that counts is that of the last good release. */
export function runningHistory(
  recorded: CommitHistory | undefined,
  releases: readonly Release[],
): CommitHistory | undefined {
  const newest = releases.findLast(({ state }) => state !== State.FOUND);
  const hasGoneBack = newest && (newest.origin?.restores || (!isGood(newest) && newest.state !== State.UNFINISHED));
  if (!recorded || !hasGoneBack) return recorded;
  const origin = releases.findLast((one) => isGood(one) && one.state !== State.FOUND)?.origin;
  const commit = origin?.filesCommit || origin?.commit;
  if (!commit) return { ...recorded, ancestors: [], commit: "" };
  if (commit === recorded.commit) return recorded;
  const at = recorded.ancestors.indexOf(shortId(commit));
  return { ...recorded, commit, ancestors: at < 0 ? [] : recorded.ancestors.slice(at + 1) };
}

/** While a deployment is under way, or after it has failed, services may still need what `next` has given up. */
export function begunCheckout(
  { files }: ObservedCheckout,
  { checkout: former, variables = [] }: Deployed,
  next: DeployedCheckout,
): DeployedCheckout {
  if (!former) return next;
  const forgetsFiles = files.findings.some(({ kind }) => kind !== "new-override");
  const variableNames = [...new Set([...variables, ...next.variableNames])].sort();
  return { ...(forgetsFiles ? former : next), variableNames, history: next.history };
}
