import { chmodSync, chownSync, rmSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import test, { type ExecutionContext } from "ava";
import { mountedFiles } from "../../src/agent/takeover/mounted-files.js";
import { ProjectContainer } from "../../src/api/generated/tswarm/v1/compose_projects.js";
import { VolumeListResponse } from "../../src/api/generated/tswarm/v1/volumes.js";
import { MAX_PROJECT_BYTES } from "../../src/model/stacks/project-files-archive.js";
import { directoryVolumeName } from "../../src/model/volumes/volume-directories.js";
import { containerOf } from "../../src/model/workload.js";
import { withComparisons } from "../../src/stacks/project/conflicts.js";
import { type PathFacts, withoutGone } from "../../src/stacks/project/facts.js";
import { placeProblem } from "../../src/stacks/project/in-place-problems.js";
import { pathState } from "../../src/stacks/project/observe.js";
import type { FolderPlan } from "../../src/stacks/project/plan.js";
import { skipWithout } from "../skip-without.js";
import {
  checkoutWith,
  DATA,
  filesIn,
  type Given,
  MIXED,
  type Mounts,
  onNodes,
  outcome,
  plan,
  removed,
  running,
} from "./folder-plans.js";

test("data on a node is used in place, also from another checkout after the stack was removed", (t) => {
  const mounts = { a: ["./data:/d", "./films:/f:ro", "./conf:/c:ro"], b: ["./data/in:/i"], c: ["./app.db:/db"] };
  const directory = checkoutWith(t, "+conf/f");
  const states = { "/srv/data": "data", "/srv/films": "data", "/srv/conf": "data", "/srv/app.db": "file" } as const;
  const origins = new Map(
    Object.keys(states).map((source) => [source.replace("/srv", directory), { nodeId: "n1", source, isUsed: true }]),
  );
  const first = plan(directory, mounts, { origins, ...onNodes(states) });
  const expected = [
    "a:/c readOnly(f)",
    "a:/d /srv/data pinned",
    "a:/f /srv/films ro pinned",
    "b:/i /srv/data in pinned",
    "c:/db /srv/app.db",
    "node.id==n1",
  ];
  t.deepEqual(outcome(first), expected);
  t.deepEqual(outcome(plan(checkoutWith(t, "+conf/f", "data/own"), mounts, removed(first))), expected);
  t.regex(
    outcome(plan(directory, DATA, { origins, ...onNodes(undefined) })).join(),
    /host1, but that node does not answer/,
  );
});

const APPLICATION: Mounts = { a: ["./db.json:/db.json", "./data:/d"], b: [] };

/** Deploys {@link APPLICATION} on its node. */
function onItsNode(t: ExecutionContext, ...files: readonly string[]): { directory: string; first: FolderPlan } {
  const directory = checkoutWith(t, ...files);
  const states = { [join(directory, "db.json")]: "file", [join(directory, "data")]: "data" } as const;
  const origins = new Map(Object.keys(states).map((source) => [source, { nodeId: "n1", source, isUsed: true }]));
  return { directory, first: plan(directory, APPLICATION, { origins, ownNodeId: "n1", ...onNodes(states) }) };
}

function comparedIn({ followed }: FolderPlan): string[] {
  return followed.flatMap(({ use, files }) =>
    files.flatMap(({ kind, path }) => (kind === "folder" ? [] : join(use.name, path))),
  );
}

test("files in place are compared, and are in no release", (t) => {
  const { directory, first } = onItsNode(t, "db.json", ...MIXED);
  t.deepEqual(first.stack.secrets, []);
  t.deepEqual(outcome(first), [`a:/d ${directory}/data pinned`, `a:/db.json ${directory}/db.json`, "node.id==n1"]);
  t.deepEqual(comparedIn(first), ["db.json", "data/conf"]);
  const next = (before: FolderPlan, given: Given = {}) =>
    plan(directory, APPLICATION, { ...running(before), ...given });
  const kept = next(first, { keeps: ["db.json", "data/conf"] });
  t.deepEqual(comparedIn(next(kept)), []);
  t.deepEqual(comparedIn(next(kept, { says: { "db.json": "follow", "data/db": "follow" } })), ["db.json", "data/db"]);
  t.deepEqual(comparedIn(next(kept, { says: { ".": "follow" } })), []);
  t.deepEqual(outcome(next(first, { keeps: ["dta"] })), [
    "--keep ./dta has no effect, because the flag is only for paths that are mounted from a node's own disk",
  ]);
  truncateSync(join(directory, "db.json"), MAX_PROJECT_BYTES + 1);
  t.regex(next(first).lines.join(), /db\.json on node host1, not compared with your files: too large/);
  t.regex(
    outcome(next(first, { says: { "db.json": "follow" } })).join(),
    /^--follow \.\/db\.json: the file cannot be sent/,
  );
});

test("a file that 0.5.0 did not follow belongs to the application", (t) => {
  const { directory, first } = onItsNode(t, "db.json", ...MIXED);
  const next = plan(directory, APPLICATION, { ...running(first), recorded: { ...first.recorded, kept: undefined } });
  t.deepEqual(next.recorded.kept?.names, ["./db.json"]);
  t.deepEqual(next.stack.services, first.stack.services);
});

type Difference = readonly [title: string, Given, answer: object, expected: RegExp];
const DIFFERENCES: readonly Difference[] = [
  ["nothing", {}, {}, /^$/],
  ["an edit in place", { ownNodeId: "n1" }, { edited: ["conf"] }, /^restarts a$/],
  ["a write during the comparison", { ownNodeId: "n1" }, { conflicts: ["conf"] }, /^restarts a$/],
  [
    "another version",
    {},
    { conflicts: ["conf"] },
    /^refuses .* --keep \.\/data\/conf .* --follow \.\/data\/conf .* \.tswarm-replaced on the node$/,
  ],
  ["another version, with --follow of its folder", { says: { data: "follow" } }, { conflicts: ["conf"] }, /^refuses/],
  ["--follow", { says: { "data/conf": "follow" } }, { conflicts: ["conf"] }, /^replaces conf,restarts a$/],
  [
    "a removal elsewhere",
    {},
    { removed: ["old"] },
    /^warns \.\/data\/old is no longer in the project, but still exists on node host1/,
  ],
  ["a file that git no longer tracks", {}, { removed: ["db"] }, /^$/],
  ["a silent node", {}, { problem: "down" }, /^warns \.\/data was not compared .*: down$/],
  ["--follow to a silent node", { says: { "data/conf": "follow" } }, { problem: "down" }, /^refuses/],
];
for (const [title, given, answer, expected] of DIFFERENCES) {
  test(`a difference in place: ${title}`, (t) => {
    const { directory, first } = onItsNode(t, "db.json", ...MIXED);
    const next = plan(directory, APPLICATION, { ...running(first), ...given });
    const followed = next.followed.find(({ use }) => use.name === "./data")!;
    const done = withComparisons(next, [{ followed, edited: [], conflicts: [], removed: [], ...answer }]);
    const changed = done.stack.services.filter((one, at) => !isDeepStrictEqual(one, first.stack.services[at]));
    const effects = [
      ...done.stack.obstacles!.map((text) => `refuses ${text}`),
      ...done.stack.warnings.map((text) => `warns ${text}`),
      ...done.updates.flatMap(({ replaced }) => replaced.map((path) => `replaces ${path}`)),
      ...changed.map(({ name }) => `restarts ${name}`),
    ];
    t.regex(effects.join(), expected);
    // The node has recorded the edit, and the deployment has ended before it wrote a service.
    const again = plan(directory, APPLICATION, { ...running(first), recorded: done.recorded });
    t.deepEqual(withComparisons(again, []).stack.services, done.stack.services);
  });
}

for (const [title, former, own, expected] of [
  ["is used again from a checkout without data", "data", "missing", undefined],
  [
    "was deleted or moved",
    "missing",
    "data",
    /which node host1 no longer has; put the data back there, or add --allow-empty/,
  ],
  [
    "may be another project's",
    "data",
    "data",
    /but this folder has its own copy; .* --project-name, or add --allow-empty/,
  ],
] as const) {
  test(`after down, a folder in place ${title}`, (t) => {
    const { directory: before, first } = onItsNode(t, "db.json", ...MIXED);
    const directory = checkoutWith(t, ...(own === "data" ? MIXED : []));
    const [source, path] = [join(before, "data"), join(directory, "data")];
    const origin = { nodeId: "n1", source: path, isUsed: false };
    const facts = {
      live: new Map(),
      mounted: new Set(),
      nodeNames: new Map([["n1", "host1"]]),
      origins: new Map([[path, origin]]),
      ...removed(first),
      ...onNodes({ [source]: former, [path]: own }),
    } as PathFacts;
    const problem = placeProblem({ nodeId: "n1", source, isPinned: true }, origin, facts);
    const found: PathFacts = {
      ...facts,
      unused: new Map(problem ? [[directoryVolumeName(source), problem]] : []),
    };
    if (expected) t.regex(outcome(plan(directory, DATA, found)).join(), expected);
    t.deepEqual(outcome(plan(directory, DATA, withoutGone(found))), [`a:/d ${expected ? path : source} pinned`]);
  });
}

test("another folder of the node with data of its own is told that the stack does not use that", (t) => {
  const { first } = onItsNode(t, "db.json", ...MIXED);
  const warningsFrom = (directory: string) => {
    const source = join(directory, "data");
    const origins = new Map([[source, { nodeId: "n1", source, isUsed: false }]]);
    return plan(directory, DATA, { ...running(first), origins }).stack.warnings.join();
  };
  t.regex(warningsFrom(checkoutWith(t, ...MIXED)), /^the stack uses \S+, and not the files in this folder's \.\/data/);
  t.is(warningsFrom(checkoutWith(t, "+data/conf")), "");
});

for (const [file, expected] of [
  ["x", /^\.\/x may have data on node host1, but that node does not answer/],
  ["x/db", /^\.\/x\? follow,copy-once,start-empty$/],
] as const) {
  test(`the untracked ${file} on the client's own node is not copied into a volume while that node is silent`, (t) => {
    const directory = checkoutWith(t, file);
    const source = join(directory, "x");
    const origins = new Map([[source, { nodeId: "n1", source, isUsed: false }]]);
    const planned = plan(directory, { a: ["./x:/x"] }, { origins, ownNodeId: "n1", ...onNodes(undefined) });
    t.regex(outcome(planned).join(), expected);
  });
}

const ON_SHARE = directoryVolumeName("/mnt/nfs/x");
const IN_PLACE = ["a:/x /mnt/nfs/x", "node.id==n1"];

for (const [title, file, answer, expected] of [
  ["a missing file is sent", "x", {}, ["a:/x shop_dir--x x follow(.)"]],
  ["a missing folder needs a decision", "x/db", {}, ["./x? follow,copy-once,start-empty"]],
  ["data is used in place", "x/db", { volumes: [{ name: ON_SHARE }] }, IN_PLACE],
  ["what does not answer may be data", "x/db", { problem: "no answer" }, IN_PLACE],
] satisfies [string, string, object, string[]][]) {
  test(`on a node's share or tmpfs, ${title}, and nothing is pinned there`, (t) => {
    const [directory, source] = [checkoutWith(t, file), "/mnt/nfs/x"];
    const listed = VolumeListResponse.fromPartial({ directories: {}, ...answer });
    const nodes = onNodes({ [source]: pathState(source, { local: [], missing: [] }, listed) });
    const origins = new Map([[join(directory, "x"), { nodeId: "n1", source, isUsed: false }]]);
    t.deepEqual(outcome(plan(directory, { a: ["./x:/x"] }, { origins, ...nodes })), expected);
    t.deepEqual(outcome(plan(directory, { a: [`${source}:/x`] }, nodes)), [`a:/x ${source}`]);
  });
}

const PRIVATE: Mounts = { a: ["./conf:/c:ro"] };
const WITH_KEY: Given = { keys: { a: { secrets: ["key"] } }, top: { secrets: { key: { file: "./key" } } } };
const ON_NODE: Given = { ...WITH_KEY, ownNodeId: "n1" };
const AS_ON_NODE = ["0:0 755", "htpasswd 0:33 640", "site 0:0 644", "key 70:70 600"];
/** Only root can give files away. */
const asRoot: ReturnType<typeof skipWithout> = process.getuid?.() === 0 ? test : skipWithout("root");

function privateCheckout(t: ExecutionContext, place: "node" | "laptop"): string {
  const directory = checkoutWith(t, "conf/htpasswd", "conf/site", "key");
  const files = {
    conf: [0, 0, 0o755],
    "conf/site": [0, 0, 0o644],
    "conf/htpasswd": [0, 33, 0o640],
    key: [70, 70, 0o600],
  };
  for (const [name, [uid, gid, mode]] of Object.entries(files)) {
    chownSync(join(directory, name), place === "node" ? uid! : 501, place === "node" ? gid! : 20);
    chmodSync(join(directory, name), place === "laptop" && mode === 0o640 ? 0o600 : mode!);
  }
  return directory;
}

function ownersIn(done: FolderPlan): string[] {
  const files = filesIn(done, "readOnly-.%2Fconf").map(({ path, mode, owner }) => ({ name: path, mode, ...owner }));
  const secret = containerOf(done.stack.services[0]!.spec.task)!.secrets[0]!.target!.value;
  return [...files, secret].map(({ name, uid = "-", gid = "-", mode }) =>
    `${name} ${uid}:${gid} ${mode.toString(8)}`.trim(),
  );
}

const notesOf = ({ lines }: FolderPlan): string[] => lines.slice(1).map((line) => line.join(" "));

asRoot("files from a node keep their owners, from whichever checkout they are sent later", (t) => {
  const [node, laptop] = [privateCheckout(t, "node"), privateCheckout(t, "laptop")];
  const first = plan(node, PRIVATE, ON_NODE);
  t.deepEqual([ownersIn(first), notesOf(first)], [AS_ON_NODE, []]);
  for (const given of [WITH_KEY, ON_NODE].flatMap((one) =>
    [running, removed].map((after) => ({ ...one, ...after(first) })),
  )) {
    const later = plan(laptop, PRIVATE, given);
    t.deepEqual(
      [later.stack.secrets, later.stack.services, later.recorded],
      [first.stack.secrets, first.stack.services, first.recorded],
    );
  }
  chownSync(join(node, "conf/htpasswd"), 0, 82);
  t.is(ownersIn(plan(node, PRIVATE, { ...ON_NODE, ...running(first) }))[1], "htpasswd 0:82 640");
});

asRoot("a file that is both mounted and a secret gets one line about its owners", (t) => {
  const [node, mounts] = [privateCheckout(t, "node"), { a: ["./key:/key:ro"] }];
  const { lines } = plan(node, mounts, { ...ON_NODE, ...running(plan(node, mounts, WITH_KEY)) });
  t.is(lines.filter(([, text]) => text.includes("--take-owners")).length, 1);
});

asRoot("a laptop's files get no owners and no wider modes, and keep that until --take-owners", (t) => {
  const [node, laptop] = [privateCheckout(t, "node"), privateCheckout(t, "laptop")];
  const first = plan(laptop, PRIVATE, WITH_KEY);
  t.deepEqual(ownersIn(first), ["-:- 755", "htpasswd -:- 600", "site -:- 644", "key 0:0 444"]);
  t.deepEqual(notesOf(first), [
    "./conf/htpasswd is readable only by its owner, so the deployed copy will be owned by the container's user",
  ]);
  const old = plan(node, PRIVATE, WITH_KEY);
  const unchanged = plan(node, PRIVATE, { ...ON_NODE, ...running(old) });
  t.deepEqual([unchanged.stack.secrets, unchanged.stack.services], [old.stack.secrets, old.stack.services]);
  t.is(notesOf(unchanged).filter((one) => one.includes("--take-owners")).length, 2);
  t.deepEqual(ownersIn(plan(node, PRIVATE, { ...ON_NODE, ...running(old), takesOwners: true })), AS_ON_NODE);
  t.regex(
    outcome(plan(laptop, PRIVATE, { takesOwners: true })).join(),
    /^--take-owners cannot be used here, .* on a manager/,
  );
  const own = { ...ON_NODE, keys: { a: { secrets: [{ source: "key", mode: "0444" }] } } };
  t.is(ownersIn(plan(node, PRIVATE, own)).at(-1), "key 0:0 444");
});

asRoot("a takeover from a laptop gets the owners from the node", async (t) => {
  const [node, laptop] = [privateCheckout(t, "node"), privateCheckout(t, "laptop")];
  const sources: Record<string, string> = { "/c": join(node, "conf"), "/run/secrets/key": join(node, "key") };
  const mounts = Object.entries(sources).map(([target, source]) => ({ source, target, isWritable: false }));
  const mounted = await mountedFiles([ProjectContainer.fromPartial({ directory: node, mounts })]);
  const place = { nodeId: "n1", directory: node, sourceOf: (_: string, target: string) => sources[target] };
  const bySource = new Map(mounted.map((one) => [one.source, one]));
  const taken = plan(laptop, PRIVATE, { ...WITH_KEY, inPlace: { ...place, mounted: bySource } });
  t.deepEqual([ownersIn(taken), taken.stack.warnings], [AS_ON_NODE, []]);
  const stale = checkoutWith(t, "conf/site", "key");
  writeFileSync(join(stale, "conf/site"), "older");
  const { warnings } = plan(stale, PRIVATE, { ...WITH_KEY, inPlace: { ...place, mounted: bySource } }).stack;
  t.regex(warnings.join(), /^\.\/conf\/htpasswd, \.\/conf\/site is missing here or differs/);
  t.deepEqual(plan(node, PRIVATE, { ...ON_NODE, ...running(taken) }).stack.secrets, taken.stack.secrets);
  t.regex(
    plan(laptop, PRIVATE, { ...WITH_KEY, inPlace: place }).stack.warnings.join(),
    /owners of \.\/conf on node host1 cannot be read/,
  );
});

test("a takeover leaves read-only paths outside of the folder to the node, whatever their links lead to later", (t) => {
  const directory = checkoutWith(
    t,
    "conf",
    "../certbot/archive/cert1",
    "../certbot/archive/cert2",
    "../certbot/live/README",
  );
  const link = join(directory, "../certbot/live/cert");
  symlinkSync("../archive/cert1", link);
  const paths = { "/l": "../certbot/live", "/c": "../certbot/live/cert", "/f": "./conf" };
  const mounts = { a: Object.entries(paths).map(([target, name]) => `${name}:${target}:ro`) };
  const origins = new Map(
    Object.values(paths).map((name) => [
      join(directory, name),
      { nodeId: "n1", source: join("/srv/shop", name), isUsed: true },
    ]),
  );
  const inPlace = { nodeId: "n1", directory: "/srv/shop", sourceOf: () => "/mounted" };
  const state = onNodes({ "/srv/certbot/live": "data", "/srv/certbot/live/cert": "file", "/srv/shop/conf": "file" });
  const taken = plan(directory, mounts, { inPlace, origins, ...state });
  const expected = [
    "a:/c /srv/certbot/live/cert ro",
    "a:/f readOnly(.)",
    "a:/l /srv/certbot/live ro pinned",
    "node.id==n1",
  ];
  t.deepEqual([outcome(taken), taken.followed], [expected, []]);
  rmSync(link);
  symlinkSync("../archive/cert2", link);
  for (const checkout of [directory, checkoutWith(t, "conf")]) {
    for (const after of [running, removed])
      t.deepEqual(outcome(plan(checkout, mounts, { ...after(taken), ...state })), expected);
  }
});
