/** Tests the comparison of a checkout with the deployed one, and what is recorded of it. */
import test from "ava";
import { CommitHistory, DeployedCheckout, DeployedFile } from "../../../src/api/generated/tswarm/v1/checkout.js";
import { Release, Release_State as State } from "../../../src/api/generated/tswarm/v1/releases.js";
import {
  compareCheckout,
  type Deployed,
  type FileFinding,
  type MissingVariable,
  type ObservedCheckout,
} from "../../../src/stacks/checkout/compare.js";
import { type GitState, repositoryAddress } from "../../../src/stacks/checkout/git-history.js";
import { begunCheckout, nextCheckout, runningHistory } from "../../../src/stacks/checkout/record.js";
import type { Intent, ServiceChange } from "../../../src/stacks/checkout/settings.js";

const RUNNING: CommitHistory = { commit: "c3", ancestors: ["c2", "c1"], roots: ["c1"], remote: "shop" };
const filesOf = (...paths: readonly string[]) => paths.map((path) => DeployedFile.fromPartial({ path }));
const RECORDED = DeployedCheckout.fromPartial({
  files: filesOf("compose.yaml", "prod.yaml"),
  variableNames: ["PW"],
  history: RUNNING,
});
const DEPLOYED: Deployed = { checkout: RECORDED, variables: ["PW"], variablesOfServices: new Map() };

function observed(more: Partial<ObservedCheckout>, ...findings: readonly FileFinding[]): ObservedCheckout {
  return {
    git: undefined,
    files: { present: filesOf("compose.yaml"), folder: "", findings },
    setVariables: [],
    missingVariables: [],
    missing: [],
    withoutDotenv: new Map(),
    outdated: [],
    isImagesOnly: false,
    ...more,
  };
}

/** @param change what happens to the service db; undefined if it is not deployed */
function intent(change: Partial<ServiceChange> | undefined, more: Partial<Intent> = {}): Intent {
  const db = { isNew: false, isBuilt: false, fields: [], gained: [], lost: [], ...change };
  return { services: new Map(change && [["db", db]]), existing: ["db"], removed: [], isWhole: true, ...more };
}

function git(history: Partial<CommitHistory>, more: Partial<GitState> = {}): GitState {
  const own = CommitHistory.fromPartial({ roots: ["c1"], ...history });
  return { history: own, sharesCommits: true, commitsBehind: undefined, ...more };
}

const kindsOf = (...given: Parameters<typeof compareCheckout>) => compareCheckout(...given).map(({ kind }) => kind);
const UNRELATED = { sharesCommits: false };

for (const [title, state, wanted] of [
  ["the same commit", git({ commit: "c3" }, { commitsBehind: 0 }), []],
  ["an ancestor", git({ commit: "c1" }, { commitsBehind: 2 }), ["behind"]],
  ["an ancestor in a clone that has not fetched", git({ commit: "c2" }), ["behind"]],
  ["an ancestor in a shallow clone", git({ commit: "c2", roots: [] }), ["behind"]],
  ["another branch that has not fetched", git({ commit: "b1" }), []],
  ["another repository", git({ commit: "x", roots: ["x"] }, UNRELATED), ["other-repository"]],
  ["a rewritten history of the same remote", git({ commit: "x", roots: ["x"], remote: "shop" }, UNRELATED), []],
  ["an unknown commit in a shallow clone", git({ commit: "x", roots: [] }, UNRELATED), []],
  ["a folder without git", undefined, []],
] as const) {
  test(`history: ${title}`, (t) => t.deepEqual(kindsOf(observed({ git: state }), DEPLOYED, intent({})), [...wanted]));
}

function absent(fields: readonly string[] | undefined): FileFinding {
  return { kind: "absent-file", names: ["prod.yaml"], files: [], settings: fields && new Map([["db", fields]]) };
}

for (const [title, isRefused, fields, planned, isImagesOnly = false] of [
  ["its service changes", true, ["env PW"], intent({ fields: ["env PW"] })],
  ["its service stays as it is", false, ["env PW"], intent({})],
  ["its service gets only a new image", false, ["env PW"], intent({ fields: ["image"] })],
  ["it chooses the image", true, ["image"], intent({ fields: ["image"] })],
  ["it has settings of a build", true, ["build"], intent({ isBuilt: true })],
  ["its service is created", true, ["env PW"], intent({ isNew: true }, { existing: [] })],
  ["its service is not deployed", false, ["env PW"], intent(undefined)],
  ["it defines a service that stays", false, [], intent(undefined)],
  ["it defines a service that is pruned", true, [], intent(undefined, { removed: ["db"] })],
  ["it defines a service that is down", true, [], intent(undefined, { existing: [] })],
  ["its settings are unknown, and a service changes", true, undefined, intent({ fields: ["user"] })],
  ["its settings are unknown, and nothing changes", false, undefined, intent({})],
  ["only images are deployed", false, ["env PW"], intent({ fields: ["image"] }), true],
  ["only images are deployed, and it has a build", true, ["build"], intent({ isBuilt: true }), true],
] as const) {
  test(`an absent file ${isRefused ? "differs" : "passes"} if ${title}`, (t) => {
    const kinds = kindsOf(observed({ isImagesOnly }, absent(fields)), DEPLOYED, planned);
    t.deepEqual(kinds, isRefused ? ["absent-file"] : []);
  });
}

const CHANGES = intent({ fields: ["env PW"] });
const UNRECORDED = { variables: undefined };
for (const [title, use, deployed, planned, wanted] of [
  ["was set", "setting", {}, CHANGES, ["lost-variable"]],
  ["was set, and its field stays", "setting", {}, intent({ fields: ["user"] }), []],
  ["was set, and a new service uses it", "setting", {}, intent({ isNew: true }), ["lost-variable"]],
  ["was never set", "setting", { variables: [] }, CHANGES, []],
  ["was not set for this service", "setting", { variablesOfServices: new Map([["db", []]]) }, CHANGES, []],
  ["has no default", "empty", { variables: [] }, CHANGES, ["empty-variable"]],
  ["has no default in a new service", "empty", { variables: [] }, intent({ isNew: true }), []],
  ["nobody has recorded", "setting", UNRECORDED, CHANGES, ["unrecorded-variable"]],
  [
    "nobody has recorded, in a new field",
    "setting",
    UNRECORDED,
    intent({ fields: ["env PW"], gained: ["env PW"] }),
    [],
  ],
] as const) {
  test(`a missing variable that ${title}`, (t) => {
    const missing: MissingVariable[] = [{ name: "PW", use, settings: new Map([["db", ["env PW"]]]) }];
    t.deepEqual(kindsOf(observed({ missing }), { ...DEPLOYED, ...deployed }, planned), [...wanted]);
  });
}

test("only a whole deployment that has succeeded gives up a file, a variable or the newer commit", (t) => {
  const checkout = observed({ git: git({ commit: "c2" }), missingVariables: ["PW"] }, absent(["env PW"]));
  const confirmed = new Set(["absent-file", "lost-variable", "behind"] as const);
  t.deepEqual(nextCheckout(checkout, DEPLOYED, { ...CHANGES, isWhole: false }, confirmed), RECORDED);
  const next = nextCheckout(checkout, DEPLOYED, CHANGES, confirmed);
  t.like(next, { files: filesOf("compose.yaml"), variableNames: [], history: { commit: "c2" } });
  t.like(begunCheckout(checkout, DEPLOYED, next), { files: RECORDED.files, variableNames: ["PW"] });
});

test("a shallow clone continues the recorded history, and a folder without git keeps it", (t) => {
  const after = (state?: GitState) => nextCheckout(observed({ git: state }), DEPLOYED, CHANGES, new Set()).history;
  t.like(after(git({ commit: "c4", ancestors: ["c3"], roots: [] })), { ancestors: ["c3", "c2", "c1"], roots: ["c1"] });
  t.like(after(git({ commit: "x2", ancestors: ["x1"], roots: [] })), { ancestors: ["x1"], roots: [] });
  t.deepEqual(after(), RUNNING);
});

for (const [title, state, origin, wanted] of [
  ["a success", State.DEPLOYED, { commit: "c3" }, "c3"],
  ["the beginning of a release", State.UNFINISHED, { commit: "c3" }, "c3"],
  ["a failure", State.FAILED, { commit: "c3" }, "c2"],
  ["a rollback", State.DEPLOYED, { commit: "c2", restores: 1 }, "c2"],
] as const) {
  test(`the running commit after ${title}`, (t) => {
    const first = Release.fromPartial({ state: State.DEPLOYED, origin: { commit: "c2" } });
    const history = runningHistory(RUNNING, [first, Release.fromPartial({ state, origin })]);
    t.like(history, { commit: wanted, ancestors: wanted === "c3" ? ["c2", "c1"] : ["c1"] });
  });
}

test("the addresses of one repository are equal, and have no login", (t) => {
  const urls = ["git@git.test:a/shop.git", "https://ci:token@git.test/a/shop/", "ssh://git@git.test:2222/a/Shop.git"];
  t.deepEqual(new Set(urls.map(repositoryAddress)), new Set(["git.test/a/shop"]));
});
