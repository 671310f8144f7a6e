/** Tests the choice of holders, and which blobs are copied and removed. */
import test from "ava";
import {
  chooseHolders,
  describeCopies,
  type Facts,
  type Place,
  planCopies,
  planRemovals,
  REPLACE_AFTER_MS,
  UNKNOWN_BLOB_MS,
} from "../../../src/manager/features/images/cluster-images/copy-plan.js";

const NOW_MS = 1e12;

/**
 * Reads nodes such as "a:xy b:x,full c:,down". The letters after the colon are its blobs, and "?" means that it was not asked yet. Images need x and y.
 * @param holders one letter each
 */
function facts(nodes: string, holders: string): Facts {
  const places = nodes.split(" ").map((text): Place => {
    const [id = "", blobs = "", ...flags] = text.split(/[:,]/);
    const state = flags.includes("down") ? "down" : flags.includes("silent") ? "silent" : "up";
    const inventory = { digests: new Set(blobs), freeBytes: flags.includes("full") ? 5 : 100 };
    const isManager = flags.includes("manager");
    const isDrained = flags.includes("drained");
    return {
      id,
      name: id,
      isManager,
      isDrained,
      state,
      inventory: state === "up" && blobs !== "?" ? inventory : undefined,
    };
  });
  const blobs = [..."xy"].map((digest) => ({ digest, sizeBytes: 10 }));
  return { places, holders: [...holders], blobs, nowMs: NOW_MS };
}

const HOLDERS: Readonly<Record<string, readonly [nodes: string, before: string, atOnce: string, later: string]>> = {
  "managers come first": ["a:? b:? c:? d:?,manager", "", "dab", "dab"],
  "a node that has the blobs comes before other workers": ["a: b: c: d:xy", "", "dab", "dab"],
  "a drained manager comes last": ["a:,manager,drained b: c: d:", "", "bcd", "bcd"],
  "a small cluster uses drained nodes too": ["a:,drained b:", "", "ba", "ba"],
  "a new node adds a copy": ["a:xy b:?", "a", "ab", "ab"],
  "a new manager displaces nobody": ["a:xy b:xy c:xy d:,manager", "abc", "abc", "abc"],
  "a removed holder is replaced at once": ["a:xy b:xy d:", "abc", "abd", "abd"],
  "a down holder is replaced later": ["a:xy b:,down c:xy d:", "abc", "abc", "adc"],
  "so is one that does not answer": ["a:xy b:,silent c:xy d:", "abc", "abc", "adc"],
  "so is a drained one": ["a:xy b:xy,drained c:xy d:", "abc", "abc", "adc"],
  "so is one without room": ["a:xy b:x,full c:xy d:", "abc", "abc", "adc"],
  "a full holder that has everything stays": ["a:xy b:xy,full c:xy d:", "abc", "abc", "abc"],
  "an unfit node replaces none": ["a:xy b:,down c:xy d:,full e:,drained f:,down", "abc", "abc", "abc"],
  "when all are down, nothing is waited for": ["a:,down b:,down c:,down d:", "abc", "dbc", "dbc"],
};

for (const [title, [nodes, before, atOnce, later]] of Object.entries(HOLDERS)) {
  test(`holders: ${title}`, (t) => {
    const now = facts(nodes, before);
    const first = chooseHolders(now, new Map());
    const second = chooseHolders({ ...now, nowMs: NOW_MS + REPLACE_AFTER_MS }, first.unfitSince);
    t.deepEqual([first.holders.join(""), second.holders.join("")], [atOnce, later]);
  });
}

test("the delay begins anew for a holder that has returned", (t) => {
  t.is(chooseHolders(facts("a:xy b:xy c:xy d:", "abc"), new Map([["b", 0]])).unfitSince.size, 0);
});

type BlobCase = readonly [nodes: string, holders: string, copies: string, removals: string, problem: string];
const LOST = ": push the image again";

const BLOBS: Readonly<Record<string, BlobCase>> = {
  "all is in place": ["a:xy b:xy c:", "ab", "", "", ""],
  "the rarest blob is copied first": ["a:xy b:x c:", "abc", "y>b y>c x>c", "", ""],
  "a holder that was not asked yet gets nothing": ["a:xy b:? c:xy", "ab", "", "", ""],
  "a full holder gets nothing": ["a:xy b:x,full", "ab", "", "", "node b lacks disk space"],
  "a former holder keeps the last copy": ["a:x b:x c:xy", "ab", "y>a y>b", "c:x", ""],
  "it keeps all while a holder is down": ["a:xy b:,down c:xy", "ab", "", "", "node b is down"],
  "a node that returns gives up its copies": ["a:xy b:xy c:xy", "ab", "", "c:xy", ""],
  "nothing is removed without holders": ["a:xy", "", "", "", ""],
  "the blob of a prepared push is neither copied nor removed": ["a:xyp b:xy", "ab", "", "", ""],
  "the only copy is away": ["a:x b:,silent", "ab", "", "", `no copy is available (node b does not answer)${LOST}`],
  "no node has a blob": ["a:x b:x", "ab", "", "", `no node has one of the image's layers${LOST}`],
};

const RECORDED = new Set("xyp");

function removalText(removals: ReadonlyMap<string, readonly string[]>): string {
  return [...removals].map(([id, digests]) => `${id}:${digests.join("")}`).join(" ");
}

for (const [title, [nodes, holders, ...expected]] of Object.entries(BLOBS)) {
  test(`blobs: ${title}`, (t) => {
    const now = facts(nodes, holders);
    const copies = planCopies(now).map(({ blob, to }) => `${blob.digest}>${to}`);
    const { removals } = planRemovals(now, RECORDED, new Map());
    t.deepEqual([copies.join(" "), removalText(removals), describeCopies(now, () => undefined).problem], expected);
  });
}

test("a blob that no record names stays for an hour, unless this leader has removed its image", (t) => {
  const now = facts("a:xyuv b:u", "a");
  const first = planRemovals(now, RECORDED, new Map([["v", NOW_MS]]));
  t.is(removalText(first.removals), "a:v");
  const later = { ...facts("a:xyu b:u", "a"), nowMs: NOW_MS + UNKNOWN_BLOB_MS };
  t.is(removalText(planRemovals(later, RECORDED, first.dueMs).removals), "a:u b:u");
  t.deepEqual(planRemovals(later, new Set("xyu"), first.dueMs).dueMs, new Map(), "a push has named it again");
});

test("a copy that fails is a problem", (t) => {
  const { holderIds, problem } = describeCopies(facts("a:xy b:x", "ab"), () => "the disk is read-only");
  t.deepEqual([holderIds, problem], [["a"], "the copy to node b failed: the disk is read-only"]);
});
