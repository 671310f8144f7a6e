/** Rule 6, second part: after status 1, the output says which release each service runs. */
import { canRun } from "../application.js";
import { isDeploymentBy, type RuleMaker, soleWriter } from "../journal.js";

interface Claim {
  readonly releases: readonly number[];
  /** Whether it also speaks of a version that belongs to no release. */
  readonly hasOther: boolean;
  readonly isDown: boolean;
}

/** A deployment that is refused has changed nothing, and need not say more. */
const WRITE = /^service \S+ (created|updated)/m;
const NO_RELEASE = /version that belongs to no release/;
const RELEASE_LINE =
  /^ +(?:All (?:remaining |other )?services|The running tasks|(?:The services?|-) ([\w-]+(?:, [\w-]+)*)) (?:(?:was|were|is|are) [a-z ]+, (?:and|but)(?: still)? )?(?:runs?|are still those of|is left at the failed|(?:is|are) down) (.*\brelease.*|\(no running task\))\.$/;

export const reportRule: RuleMaker = (journal, broken) => {
  const { inspector, running } = journal;
  /** Until then, every version belongs to a release. */
  let hasOtherWriter = false;

  function check(service: string, serving: readonly string[], { releases, hasOther, isDown }: Claim): void {
    const named = releases.map((release) => inspector!.versionIn(release, service));
    const lives = (version: string): boolean =>
      [...running].some((one) => one.service === service && one.version === version);
    const isTold = (version: string): boolean => !isDown && (named.includes(version) || (hasOther && hasOtherWriter));
    // A version that crashes runs at some moments only.
    const isUntold = serving.some((version) => canRun(version) && !isTold(version));
    const isAbsent = named.some((version) => !version || (!isDown && canRun(version) && !lives(version)));
    if (isUntold || isAbsent)
      broken(`status 1 with a wrong release: ${service} runs [${serving}], and release [${releases}] has [${named}]`);
  }

  return {
    began(act) {
      hasOtherWriter ||= !isDeploymentBy(act, "tsctl") || soleWriter(journal) !== act;
    },
    exited(act) {
      const output = act.output();
      if (!inspector || act.status !== 1 || !isDeploymentBy(act, "tsctl") || !WRITE.test(output)) return;
      if (soleWriter(journal) !== act || journal.wasDisturbed()) return;
      for (const [service, serving] of inspector.versions()) {
        const claim = claimOf(output, service);
        if (claim) check(service, serving, claim);
        else broken(`status 1 without the release of a service: ${service}`);
      }
    },
  };
};

function claimOf(output: string, service: string): Claim | undefined {
  for (const line of output.slice(output.lastIndexOf("\ntsctl: ")).split("\n")) {
    const [, names, text] = RELEASE_LINE.exec(line) ?? [];
    if (!text || (names !== undefined && !names.split(", ").some((name) => name.endsWith(`_${service}`)))) continue;
    // What a deployment has found is recorded as the release before its own.
    const numbers = text.matchAll(/(version from before release )?(\d+)/g);
    const releases = Array.from(numbers, ([, isFound, number]) => Number(number) - (isFound ? 1 : 0));
    return { releases, hasOther: NO_RELEASE.test(text), isDown: line.includes("no running task") };
  }
  return undefined;
}
