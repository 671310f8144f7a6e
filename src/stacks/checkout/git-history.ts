/** Asks git where a checkout stands in its repository, and how that relates to the commit that is deployed. */
import type { CommitHistory } from "../../api/generated/tswarm/v1/checkout.js";
import { shortDigest } from "../../rollout/plan/service-values.js";
import type { StackRequest } from "../compose/request.js";
import { runGit } from "../project/checkout.js";

export interface GitState {
  readonly history: CommitHistory;
  /** Whether the repository has the deployed commit, one of its recorded ancestors, or one of its roots. */
  readonly sharesCommits: boolean;
  /** How many commits the checkout is behind the deployed one. Undefined if it does not have that commit. */
  readonly commitsBehind: number | undefined;
}

export const MAX_ANCESTORS = 500;
const MAX_ROOTS = 20;
const ID_DIGITS = 12;

export function shortId(commit: string): string {
  return commit.slice(0, ID_DIGITS);
}

/** @returns undefined without git, a repository or a commit */
export function readGitState(
  folder: string,
  env: StackRequest["env"],
  deployed: CommitHistory | undefined,
): GitState | undefined {
  const lines = (args: readonly string[], input?: string): readonly string[] =>
    runGit(folder, env, args, input)?.toString().split("\n").filter(Boolean) ?? [];
  const [isShallow, commit] = lines(["rev-parse", "--is-shallow-repository", "HEAD"]);
  if (commit === undefined) return undefined;

  let ancestors = lines(["rev-list", "--skip=1", `--max-count=${MAX_ANCESTORS}`, "--topo-order", commit]);
  // A clone of depth 1 lists no ancestor, but its commit still names its parents.
  if (ancestors.length === 0)
    ancestors = lines(["cat-file", "commit", commit]).flatMap(
      (line) => /^parent ([0-9a-f]{40,})$/.exec(line)?.[1] ?? [],
    );
  const roots = isShallow === "true" ? [] : lines(["rev-list", "--max-parents=0", commit]).slice(-MAX_ROOTS);
  const [address] = lines(["config", "--get", "remote.origin.url"]);
  const history = {
    commit,
    ancestors: ancestors.map(shortId),
    roots: roots.map(shortId),
    remote: address ? shortDigest(repositoryAddress(address)) : "",
  };
  if (!deployed) return { history, sharesCommits: false, commitsBehind: undefined };

  // A partial clone would try to fetch a missing object whose id is given in full.
  const ids = [deployed.commit, ...deployed.ancestors, ...deployed.roots].map(shortId);
  const found = lines(["cat-file", "--batch-check"], `${ids.join("\n")}\n`).map(
    (line) => /^(\w+) commit /.exec(line)?.[1],
  );
  const [counts] = found[0] ? lines(["rev-list", "--left-right", "--count", `${commit}...${found[0]}`]) : [];
  const [ahead, behind] = counts?.split("\t").map(Number) ?? [];
  const isOnOwnBranch = ahead !== undefined && ahead > 0;
  return { history, sharesCommits: found.some(Boolean), commitsBehind: isOnOwnBranch ? 0 : behind };
}

/** Tells whether a commit of this branch has deleted a file. One that git now ignores has only become untracked. */
export function isDeletedByCommit(folder: string, env: StackRequest["env"], path: string): boolean {
  const lastChange = runGit(folder, env, ["log", "-1", "--format=", "--name-status", "--no-renames", "--", path]);
  return /^D\t/m.test(lastChange?.toString() ?? "") && !runGit(folder, env, ["check-ignore", "--", path]);
}

/** Returns the same text for the addresses of one repository over SSH and HTTPS, and leaves out the login. */
export function repositoryAddress(url: string): string {
  return url
    .replace(/^\w+:\/\//, "")
    .replace(/^[^/]*@/, "")
    .replace(/^([^/:]+):(?:\d+\/|\/)?/, "$1/")
    .replace(/(?:\.git)?\/*$/, "")
    .toLowerCase();
}
