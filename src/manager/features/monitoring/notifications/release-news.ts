/** Describes the outcome of a release for the targets that have asked for deployments. This module is pure. */
import { type Release, Release_State as State } from "../../../../api/generated/tswarm/v1/releases.js";
import { oneLine } from "../../../../log/one-line.js";
import { authorText } from "../../../../model/history/author.js";
import { unappliedText } from "../../../../model/stacks/unapplied.js";
import { SHORT_COMMIT } from "../../../../operations/history/releases.js";

/** Webhooks get these keys, which are documented and must not change. */
export interface ReleaseNews {
  readonly stack: string;
  readonly release: number;
  readonly state: keyof typeof OUTCOMES;
  readonly author: string;
  readonly commit: string;
  readonly modified: boolean;
  readonly message: string;
  readonly rollbackTo: number | null;
  /** What a release of images has left out; empty for others. */
  readonly unapplied: string;
}

const OUTCOMES = {
  deployed: "has succeeded",
  detached: "was started, and its outcome is unknown because the command did not wait",
  failed: "has failed",
  interrupted: "was interrupted or superseded",
};
const STATES: Partial<Record<State, ReleaseNews["state"]>> = {
  [State.DEPLOYED]: "deployed",
  [State.DETACHED]: "detached",
  [State.FAILED]: "failed",
  [State.INTERRUPTED]: "interrupted",
};
/** Two such texts fit into a message of Discord, even with three bytes for each character. */
const MAX_TEXT = 200;

/** @returns undefined for a release that is under way, or that nobody has deployed */
export function newsOf({ stack, number, state, author, origin }: Release): ReleaseNews | undefined {
  const outcome = STATES[state];
  return (
    outcome && {
      stack,
      release: number,
      state: outcome,
      author: authorText(author),
      commit: origin?.commit ?? "",
      modified: origin?.isModified ?? false,
      message: oneLine(origin?.message ?? "", MAX_TEXT),
      rollbackTo: origin?.restores || null,
      unapplied: oneLine((origin?.unapplied ?? []).map(unappliedText).join("; "), MAX_TEXT),
    }
  );
}

export function releaseTitle({ stack, release, state }: ReleaseNews): string {
  return `Release ${release} of ${stack} ${OUTCOMES[state]}`;
}

export function releaseLines(news: ReleaseNews): readonly string[] {
  const { stack, state, author, commit, modified, message, rollbackTo, unapplied } = news;
  return [
    `Author: ${author || "unknown"}`,
    rollbackTo && `It is a rollback to release ${rollbackTo}.`,
    commit && `Commit: ${commit.slice(0, SHORT_COMMIT)}${modified ? ", with uncommitted changes" : ""}`,
    message && `Message: ${message}`,
    unapplied && `Not applied: ${unapplied}`,
    state === "failed" && `Next step: tsctl why ${stack}`,
  ].flatMap((line) => line || []);
}
