/** Breaks, repairs and replaces tasks at random, and compares `why` and the messages with what the tasks really do. */
import test from "ava";
import { SEED } from "../../chance.js";
import { randomNumbers } from "../../random-numbers.js";
import { rounds } from "../../soak.js";
import { BROKEN_PAGES, type Page, PlayedSite, SOUND, STEP_S } from "./played-site.js";

const EVENTS = 20;
/** The seconds after which a failure has to be shown, and to be sent, and a repair has to be both. */
const LIMIT_S = { shown: 120, sent: 720, repaired: 180 };

/** @returns the first rule that was broken, with the events before it */
async function simulate(seed: number, code = SOUND): Promise<string | undefined> {
  const random = randomNumbers(seed);
  const pick = <One>(...choices: readonly One[]): One => choices[Math.floor(random() * choices.length)]!;
  const site = await PlayedSite.start(Array<Page>(pick(1, 1, 2, 3)).fill("well"), code);
  /** For how long each replica has failed, and its present task. The time without a task adds nothing. */
  const failed = site.replicas.map(() => ({ replicaS: 0, taskS: 0, startsInS: 0 }));
  const story: string[] = [];
  let wellS = 0;
  const brokenRule = (messages: readonly string[]): string | false => {
    const hasFailed = failed.some(({ replicaS }) => replicaS >= LIMIT_S.shown);
    const isSent = site.sent.alerts.length > 0;
    return (
      (hasFailed && site.problems.length === 0 && "nothing is wrong") ||
      (hasFailed && messages.some((one) => one.startsWith("Resolved")) && "resolved") ||
      (failed.some(({ taskS }) => taskS >= LIMIT_S.sent) && !isSent && "never sent") ||
      (wellS >= LIMIT_S.repaired && site.sent.alerts.some(({ failedCheck }) => failedCheck) && "never resolved") ||
      (wellS >= LIMIT_S.repaired && site.problems.some(({ kind }) => kind === "route-check") && "still shown")
    );
  };
  try {
    for (let event = 0; event < EVENTS; event++) {
      const page = pick<Page>("well", pick(...BROKEN_PAGES));
      const places = pick([...failed.keys()], [pick(...failed.keys())]);
      const startsInS = pick(0, 0, 0, 5, 90);
      const seconds = pick(5, 30, 150, 300, 800);
      site.visitorsEvery = seed % 2 === 0 ? 0 : pick(0, 1, 7, 200);
      site.monitorEvery = pick(0, 10);
      story.push(JSON.stringify({ places, page, startsInS, seconds, every: [site.visitorsEvery, site.monitorEvery] }));
      for (const at of places) {
        site.replicas[at]!.page = page;
        if (startsInS === 0) continue;
        await site.replace(at, page, startsInS);
        Object.assign(failed[at]!, { taskS: 0, startsInS });
      }
      for (let second = 0; second < seconds; second += STEP_S) {
        for (const [at, times] of failed.entries()) {
          times.startsInS = Math.max(0, times.startsInS - STEP_S);
          if (times.startsInS > 0) continue;
          if (site.replicas[at]!.page === "well") Object.assign(times, { replicaS: 0, taskS: 0 });
          else Object.assign(times, { replicaS: times.replicaS + STEP_S, taskS: times.taskS + STEP_S });
        }
        const isWell = site.replicas.every((one, at) => one.page === "well" && failed[at]!.startsInS === 0);
        wellS = isWell ? wellS + STEP_S : 0;
        const rule = brokenRule(await site.play(STEP_S));
        if (rule) return `${rule}: seed ${seed}, ${second} s after the last of\n${story.join("\n")}`;
      }
    }
    return undefined;
  } finally {
    site.stop();
  }
}

test("a front page that has failed for two minutes is shown, and is not resolved", async (t) => {
  for (let round = 0; round < rounds(8, 300); round++) t.is(await simulate(SEED + round), undefined);
});

const PLANTED: Readonly<Record<string, readonly [rule: RegExp, Partial<typeof SOUND>]>> = {
  "an end needs no evidence": [
    /^resolved/,
    { observe: (...all) => ({ ...SOUND.observe(...all), isHidden: () => false }) },
  ],
  "failures do not add up": [
    /^nothing is wrong/,
    { judgeAnswer: ({ result }, answer) => SOUND.judgeAnswer({ result, failures: 0 }, answer) },
  ],
  "what is not sent is not shown": [
    /^nothing is wrong/,
    { findProblems: (...all) => SOUND.findProblems(...all).filter(({ isQuiet }) => !isQuiet) },
  ],
};

for (const [title, [rule, planted]] of Object.entries(PLANTED)) {
  test(`the simulation finds a planted fault: ${title}`, async (t) => {
    let found: string | undefined;
    for (let seed = 1; seed <= 20 && !found; seed++) found = await simulate(seed, { ...SOUND, ...planted });
    t.regex(found ?? "", rule);
  });
}
