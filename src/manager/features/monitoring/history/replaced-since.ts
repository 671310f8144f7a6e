/** Finds the secrets and untracked values that a rollback would bring back although a successful release has replaced them. */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import type { RollbackChoices } from "../../../../api/generated/tswarm/v1/history.js";
import {
  Release_Doubt as Doubt,
  type Release,
  Release_State as State,
} from "../../../../api/generated/tswarm/v1/releases.js";
import { isGood } from "../../../../model/stacks/releases.js";
import { lastConverged } from "../../../../model/updates/last-converged.js";
import { unansweredText } from "../../../../model/updates/rollback-choices.js";
import { valuesOf, withValueOf } from "../../../../model/updates/rollback-values.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { AdmissionStep } from "../../../control/hooks.js";
import { releasedAs } from "./release-comparison.js";
import { judgedReleases } from "./release-convergence.js";
import { stackOf } from "./release-records.js";
import { findRevision } from "./revision-records.js";

export interface ReplacedSince {
  /** With the newer values, if the choices keep them. */
  readonly spec: ServiceSpec;
  /** Such as "variable PASSWORD of shop_web". */
  readonly replaced: readonly string[];
}

/** The rollback of a stack decides this in its plan. */
export const REPLACED_SINCE: AdmissionStep = {
  paths: ["rollback", "rollback-to"],
  async prepare({ context, stored, spec, choices, takesOverRoutes }) {
    if (takesOverRoutes) return undefined;
    const found = context.store.view((read) => replacedInService(read, stored!, spec, choices));
    checkAnswered(found, choices);
    return { spec: found.spec };
  },
};

/** @throws StatusError (FAILED_PRECONDITION) */
export function checkAnswered({ replaced }: ReplacedSince, choices: RollbackChoices | undefined): void {
  if (replaced.length > 0 && choices?.keepsValues === undefined) throw failedPrecondition(unansweredText(replaced));
}

/** A service that is in no stack has no releases. */
export function replacedInService(
  read: StoreReader,
  service: Service,
  earlier: ServiceSpec,
  choices: RollbackChoices | undefined,
): ReplacedSince {
  const stack = stackOf(service);
  return replacedSince(read, stack === undefined ? [] : judgedReleases(read, stack), service, earlier, choices);
}

/** @param isChangedByHand whether the stack runs what the rollback will first record as a release */
export function replacedSince(
  read: StoreReader,
  releases: readonly Release[],
  present: Service | undefined,
  earlier: ServiceSpec,
  choices: RollbackChoices | undefined,
  isChangedByHand = false,
): ReplacedSince {
  const name = earlier.annotations!.name;
  const converged = present && lastConverged(present).spec;
  const versions = releases.flatMap((release) => {
    const released = isGood(release) && release.doubt !== Doubt.BROKEN && releasedAs(release, name);
    const spec = released && findRevision(read, released.id, released.revision)?.revision.spec;
    return spec ? { spec, values: valuesOf(spec), isByHand: release.state === State.FOUND } : [];
  });
  const running = valuesOf(converged);
  if (converged && isChangedByHand) versions.push({ spec: converged, values: running, isByHand: true });
  const newest = versions.at(-1);
  const untracked = new Set(releases.flatMap(({ origin }) => origin?.untracked?.fields ?? []));
  const written = valuesOf(present?.spec);
  const replaced: string[] = [];
  let spec = earlier;
  for (const [field, value] of valuesOf(earlier)) {
    const isIn = (values: typeof running): boolean => values.get(field)?.content === value.content;
    const last = versions.findLastIndex(({ values }) => isIn(values));
    const replacing = last < 0 ? undefined : versions[last + 1];
    if (!replacing || !newest!.values.has(field) || isIn(running) || isIn(written)) continue;
    const isSecret = value.kind === "secret" || value.kind === "label";
    const isUntracked = untracked.has(`${field} of ${name}`) || (replacing.isByHand && value.kind === "variable");
    if (!isSecret && !isUntracked) continue;
    replaced.push(`${field} of ${name}`);
    // The value of a failed release may be the reason for the rollback.
    const isRunningNewer = running.has(field) && releases.at(-1) !== undefined && isGood(releases.at(-1)!);
    if (choices?.keepsValues) spec = withValueOf(isRunningNewer ? converged! : newest!.spec, spec, value);
  }
  return { spec, replaced };
}
