import test from "ava";
import { BrokenPath, PathKind } from "../../../src/api/generated/tswarm/v1/link.js";
import { DeadHosts } from "../../../src/manager/link/dead-hosts.js";

/** A story in which the paths to the node "x" break at time 0. Names that begin with "m" are those of managers. */
interface Story {
  /** The nodes that report the break. */
  readonly witnesses: readonly string[];
  /** The number of further nodes that probe, and report nothing. */
  readonly others?: number;
  readonly path?: Partial<BrokenPath>;
  /** A second path to "x" in each report. */
  readonly second?: Partial<BrokenPath>;
  /** The time of the first report. */
  readonly fromMs?: number;
  /** The time after which the witnesses send nothing. */
  readonly untilMs?: number;
  /** The time from which the paths answer again, without being trusted yet. */
  readonly backMs?: number;
  readonly heardMs?: number;
  readonly suspendedMs?: number;
}

function play(story: Story) {
  const { witnesses, others = 0, fromMs = 800, untilMs = 60_000, backMs = 60_000 } = story;
  const hosts = new DeadHosts();
  for (const id of ["x", ...witnesses, ...Array.from({ length: others }, (_, n) => `other${n}`)]) {
    hosts.reported(id, id.startsWith("m"), { broken: [], peers: 1 }, -60_000);
  }
  const askedMs: number[] = [];
  for (let nowMs = 0; nowMs < fromMs + 10_000; nowMs += 200) {
    if (nowMs === story.heardMs) hosts.heard("x", nowMs);
    const isDue = nowMs >= fromMs && nowMs <= untilMs && (nowMs - fromMs) % 1000 === 0;
    const path = { nodeId: "x", hasAnswered: true, silentMs: nowMs < backMs ? nowMs : 100 };
    const broken = [story.path ?? {}, ...(story.second ? [story.second] : [])].map((more) =>
      BrokenPath.fromPartial({ ...path, ...more }),
    );
    for (const id of isDue ? witnesses : []) hosts.reported(id, id.startsWith("m"), { broken, peers: 1 }, nowMs);
    const { ask, dead } = hosts.sweep(nowMs, nowMs === story.suspendedMs);
    if (ask.includes("x")) askedMs.push(nowMs);
    if (dead.has("x")) return { deadMs: nowMs, askedMs };
  }
  return { deadMs: undefined, askedMs };
}

const TWO = ["m1", "w1"];
const IPSEC = PathKind.PATH_IPSEC;

const STORIES: readonly (readonly [string, Story, number | undefined])[] = [
  ["of two nodes, the manager's word suffices", { witnesses: ["m1"] }, 5000],
  ["of two nodes, the worker's word does not", { witnesses: ["w1"] }, undefined],
  ["of three nodes, both others agree", { witnesses: TWO }, 5000],
  ["of three nodes, two workers agree", { witnesses: ["w1", "w2"] }, 5000],
  ["of three nodes, the worker still reaches it", { witnesses: ["m1"], others: 1 }, undefined],
  ["of three nodes, the manager still reaches it", { witnesses: ["w1"], others: 1 }, undefined],
  ["of a thousand nodes, two are too few", { witnesses: TWO, others: 997 }, undefined],
  ["of a thousand nodes, three suffice", { witnesses: ["w1", "w2", "w3"], others: 996 }, 5000],
  ["an outage of four seconds", { witnesses: TWO, backMs: 4000 }, undefined],
  ["the agent answers", { witnesses: TWO, heardMs: 1800 }, undefined],
  ["the agent answers at the last moment", { witnesses: TWO, heardMs: 5000 }, undefined],
  ["a message was still on its way", { witnesses: TWO, heardMs: 400 }, 5000],
  ["the tunnels never worked", { witnesses: TWO, path: { hasAnswered: false } }, undefined],
  ["it answers on another path", { witnesses: TWO, path: { answersOtherwise: true } }, undefined],
  ["another of its paths is recovering", { witnesses: TWO, second: { kind: IPSEC, silentMs: 100 } }, undefined],
  ["another of its paths never worked", { witnesses: TWO, second: { kind: IPSEC, hasAnswered: false } }, 5000],
  ["the witnesses fall silent", { witnesses: TWO, untilMs: 3800 }, undefined],
  ["their reports expire", { witnesses: TWO, fromMs: 4800, untilMs: 4800, suspendedMs: 6000 }, undefined],
  ["a new leader learns of it after an election", { witnesses: TWO, fromMs: 2800 }, 5000],
  ["a leader that learns of it late still waits for an answer", { witnesses: TWO, fromMs: 6000 }, 8000],
  ["the paths broke long before the leader changed", { witnesses: TWO, fromMs: 20_000 }, undefined],
  ["the leader was held up", { witnesses: TWO, suspendedMs: 5000 }, 7000],
];

for (const [name, story, deadMs] of STORIES) {
  test(`${name}: ${deadMs === undefined ? "the host is not dead" : `it is dead after ${deadMs} ms`}`, (t) => {
    t.is(play(story).deadMs, deadMs);
  });
}

test("a suspect is asked once a second until it answers, and not on one worker's word", (t) => {
  t.deepEqual(play({ witnesses: TWO }).askedMs, [800, 1800, 2800, 3800, 4800]);
  t.deepEqual(play({ witnesses: TWO, heardMs: 2000 }).askedMs, [800, 1800]);
  t.deepEqual(play({ witnesses: ["w1"] }).askedMs, []);
});
