/** Tests what becomes of the paths of real checkouts, given what a cluster has. */
import { chmodSync, readFileSync, rmSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { hostConfigMounts } from "../../src/agent/runtime/docker/container-mounts.js";
import { MAX_PROJECT_BYTES } from "../../src/model/stacks/project-files-archive.js";
import type { PathDecision } from "../../src/model/stacks/stack-record.js";
import { mountsOf } from "../../src/model/workload.js";
import { obsoleteObjects } from "../../src/rollout/clean-up.js";
import { withContainer } from "../../src/stacks/compose/meaning/changes.js";
import { openCheckout } from "../../src/stacks/project/checkout.js";
import type { FolderPlan } from "../../src/stacks/project/plan.js";
import { deployed, plan as planServices } from "../stacks/deploy/shop.js";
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

const variable = (name: string): string => `\${${name}}`;
const boundTo = (device: string): Given => ({
  top: { volumes: { pg: { driver: "local", driver_opts: { type: "none", o: "bind", device } } } },
});

const FIRST: readonly (readonly [string, files: string[], Mounts, expected: string[], Given?])[] = [
  ["what is read-only travels, tracked or not", MIXED, { a: ["./data:/d:ro"] }, ["a:/d readOnly(conf,db)"]],
  ["missing paths are empty", [], { a: ["./x:/x:ro", "./y:/y"] }, ["a:/x readOnly()", "a:/y shop_dir--y"]],
  ["a single file follows without git", ["f"], { a: ["./f:/f"] }, ["a:/f shop_dir--f f follow(.)"]],
  ["a single file can be data", ["f"], { a: ["./f:/f"] }, ["a:/f shop_dir--f f once(.)"], { says: { f: "copy-once" } }],
  ["untracked content needs a decision", MIXED, DATA, ["./data? follow,copy-once,start-empty"]],
  ["all content needs one without git", ["data/conf"], DATA, ["./data? follow,copy-once,start-empty"]],
  ["--follow of a folder above", MIXED, DATA, ["a:/d shop_dir--data follow(conf,db)"], { says: { ".": "follow" } }],
  ["--copy-once", MIXED, DATA, ["a:/d shop_dir--data follow(conf) once(db)"], { says: { data: "copy-once" } }],
  ["--start-empty", MIXED, DATA, ["a:/d shop_dir--data follow(conf)"], { says: { data: "start-empty" } }],
  ["a volume that binds a path", [], { a: ["pg:/d"] }, ["a:/d shop_dir--pgdata"], boundTo("./pgdata")],
  [
    "one that binds a path of $PWD",
    ["x/f"],
    { a: ["pg:/d:ro"] },
    ["a:/d readOnly(f)"],
    boundTo(`${variable("PWD")}/x`),
  ],
  ["one that binds a path of the node", [], { a: ["pg:/d"] }, ["a:/d shop_pg"], boundTo("/srv/pg")],
  ["a misspelled decision", [], DATA, ["--follow ./dta: no service mounts it writable"], { says: { dta: "follow" } }],
  [
    "a parent, a part and a reader share the writer's volume",
    ["+www/index", "+www/acme/in/f"],
    { a: ["./www/acme:/w"], b: ["./www:/p:ro"], c: ["./www/acme/in:/i:ro"] },
    [
      "a:/w shop_dir--www--acme follow(in/f)",
      "b:/p readOnly(index)",
      "b:/p/acme shop_dir--www--acme ro follow(in/f)",
      "c:/i shop_dir--www--acme in ro follow(f)",
    ],
  ],
  [
    "the whole project goes without .git and what another mount covers",
    ["+main.js", "modules/big", ".DS_Store"],
    { a: [".:/app", "/app/modules"] },
    ["a:/app shop_dir-- follow(main.js)", "a:/app/modules shop_a.1--app--modules"],
  ],
  [
    "paths beside the project, of $PWD and of the home folder",
    ["../x/f", "p"],
    { a: ["../x:/x:ro", "../y:/y", `${variable("PWD")}/p:/p:ro`, "~/.a:/h:Z", `${variable("HOME")}/b:/i`] },
    ["a:/h shop_home--.a", "a:/i shop_home--b", "a:/p readOnly(.)", "a:/x readOnly(f)", "a:/y shop_dir--..--y"],
  ],
  [
    "nothing leaves the home folder unasked",
    ["../home/.aws/key", "../home/.netrc"],
    { a: ["~/.aws:/k:ro", "~/.netrc:/n"] },
    ["~/.netrc? follow,copy-once,start-empty", "~/.aws? follow"],
  ],
  [
    "a path that must exist",
    [],
    { a: [{ type: "bind", source: "./x", target: "/x", bind: { create_host_path: false } }] },
    ['./x does not exist; create it, or remove "create_host_path: false" from its mount'],
  ],
  [
    "of absolute paths, only data is pinned",
    [],
    { a: ["/srv/db:/a", "/srv/films:/b:ro", "/mnt/nfs:/c", "/run/x.sock:/d", "/etc/ssl:/e"], b: ["/srv/db/wal:/w"] },
    [
      "a:/a /srv/db pinned",
      "a:/b /srv/films ro pinned",
      "a:/c /mnt/nfs",
      "a:/d /run/x.sock",
      "a:/e /etc/ssl",
      "b:/w /srv/db wal pinned",
    ],
    onNodes({ "/srv/db": "missing", "/srv/films": "data", "/mnt/nfs": "shared" }),
  ],
  [
    "a file that one node has keeps the service there",
    [],
    { a: ["/srv/f:/f"] },
    ["a:/f /srv/f", "node.id==n2"],
    onNodes({ "/srv/f": "missing" }, { "/srv/f": "file" }),
  ],
  ...(["file", "shared"] as const).map((state): (typeof FIRST)[number] => [
    `a path (${state}) that only one node has in its tmpfs keeps the service there`,
    [],
    { a: ["/ram/f:/f"] },
    ["a:/f /ram/f", "node.id==n2"],
    onNodes({ "/ram/f": "missing-shared" }, { "/ram/f": state }),
  ]),
  [
    "a path in a tmpfs that all nodes have, or none, binds no service",
    [],
    { a: ["/ram/all:/a", "/ram/none:/b", "/run/x:/c", "/tmp:/d"] },
    ["a:/a /ram/all", "a:/b /ram/none", "a:/c /run/x", "a:/d /tmp"],
    onNodes(
      { "/ram/all": "shared", "/ram/none": "missing-shared", "/run/x": "missing-shared", "/tmp": "file" },
      { "/ram/all": "shared", "/ram/none": "missing-shared", "/run/x": "file", "/tmp": "file" },
    ),
  ],
];

for (const [title, files, mounts, expected, given] of FIRST) {
  test(`the project's folder: ${title}`, (t) => {
    const first = plan(checkoutWith(t, ...files), mounts, given);
    t.deepEqual(outcome(first), expected);
    if (first.questions.length + first.stack.obstacles!.length > 0) return;
    const second = plan(checkoutWith(t, ...files), mounts, { ...given, ...running(first), says: {} });
    t.deepEqual(second.stack.services, first.stack.services, "another checkout changes nothing, and needs no flag");
    t.deepEqual(second.questions, []);
  });
}

test("modes travel, apart from what the umask adds to tracked files", (t) => {
  const directory = checkoutWith(t, "+c/run", "c/shared", "c/key");
  const modes = { key: 0o600, run: 0o775, shared: 0o660 };
  for (const [name, mode] of Object.entries(modes)) chmodSync(join(directory, "c", name), mode);
  const [, ...files] = filesIn(plan(directory, { a: ["./c:/c:ro"] }), "readOnly-.%2Fc");
  t.deepEqual(Object.fromEntries(files.map(({ path, mode }) => [path, mode])), { ...modes, run: 0o755 });
});

test("nothing outside of the project is read through a link", (t) => {
  const directory = checkoutWith(t, "../private/key", "c/f");
  symlinkSync("../private", join(directory, "out"));
  symlinkSync("../../private", join(directory, "c/link"));
  symlinkSync("c", join(directory, "alias"));
  for (const path of ["./out", "./out/key", "./out/new"]) {
    t.regex(outcome(plan(directory, { a: [`${path}:/k:ro`] })).join(), /^\.\/out\S* leads out of the project/);
  }
  t.deepEqual(outcome(plan(directory, { a: ["./alias:/c:ro"] })), ["a:/c readOnly(f,link)"]);
});

test("too much is refused, unless it is left out", (t) => {
  const directory = checkoutWith(t, ...MIXED);
  truncateSync(join(directory, "data/db"), 1000 * MAX_PROJECT_BYTES);
  t.regex(outcome(plan(directory, { a: ["./data:/d:ro"] })).join(), /^cannot send \.\/data, .* larger than 32 MiB/);
  t.regex(outcome(plan(directory, DATA, { says: { data: "copy-once" } })).join(), /32 MiB; add --start-empty/);
  t.deepEqual(plan(directory, DATA, { says: { data: "start-empty" } }).stack.obstacles, []);
});

test("tracked files that are too large to send stay in place on a node", (t) => {
  const directory = checkoutWith(t, "+data/film");
  const source = join(directory, "data");
  truncateSync(join(source, "film"), MAX_PROJECT_BYTES + 1);
  const origins = new Map([[source, { nodeId: "n1", source, isUsed: false }]]);
  const done = plan(directory, { a: ["./data:/d:ro"] }, { origins, ...onNodes({ [source]: "data" }) });
  t.deepEqual(outcome(done), [`a:/d ${source} ro pinned`]);
});

test("a volume stays in use however its mounts are edited", (t) => {
  const directory = checkoutWith(t);
  const after = running(plan(directory, { a: ["./x/y:/d"] }));
  const edited = (mount: string) => outcome(plan(directory, { a: [mount] }, after));
  t.deepEqual(edited("./x/y:/d:ro"), ["a:/d shop_dir--x--y ro"]);
  t.deepEqual(edited("./x/y/z:/d"), ["a:/d shop_dir--x--y z"]);
  t.deepEqual(edited("./x:/d"), ["a:/d shop_dir--x", "a:/d/y shop_dir--x--y"]);
  t.deepEqual(plan(directory, { a: [] }, after).lines, [["./x/y", "not mounted, stays in shop_dir--x--y"]]);
});

test("a decision lasts as long as its volume", (t) => {
  const directory = checkoutWith(t, ...MIXED);
  const after = (data: PathDecision) => removed(plan(directory, DATA, { says: { data } }));
  t.deepEqual(outcome(plan(directory, DATA, after("follow"))), ["a:/d shop_dir--data follow(conf,db)"]);
  t.deepEqual(outcome(plan(directory, DATA, after("copy-once"))), ["a:/d shop_dir--data follow(conf)"]);
  const again = plan(directory, DATA, after("copy-once"));
  t.deepEqual(plan(directory, DATA, running(again)).stack.services, again.stack.services);
  t.is(plan(directory, DATA, { ...after("follow"), pins: new Map() }).questions.length, 1);
  t.regex(outcome(plan(directory, DATA, { ...after("start-empty"), says: { data: "copy-once" } })).join(), /would mix/);
});

test("a checkout without ignored files, or without git, removes nothing", (t) => {
  const directory = checkoutWith(t, ...MIXED, "keys/key", "token");
  const mounts = { a: ["./data:/d", "./keys:/k:ro", "./token:/t"] };
  const first = plan(directory, mounts, { says: { data: "start-empty" } });
  for (const name of ["keys", "token", ".git"]) rmSync(join(directory, name), { recursive: true });
  t.like(plan(directory, mounts, running(first)).stack, { services: first.stack.services });
  t.deepEqual(plan(directory, mounts, running(first)).stack.secrets, []);
});

test("volumes_from shares an anonymous volume", (t) => {
  const done = plan(checkoutWith(t), { a: ["/www"], b: [] }, { keys: { b: { volumes_from: ["a"] } } });
  const [ofOwner, shared] = outcome(done);
  t.regex(ofOwner!, /^a:\/www shop_a\./);
  t.is(shared, ofOwner!.replace("a:", "b:"));
});

test("a fixed address in a file that is sent is an obstacle", (t) => {
  const directory = checkoutWith(t, "conf/site");
  writeFileSync(join(directory, "conf/site"), "proxy_pass http://172.20.0.5;");
  const keys = { b: { networks: { default: { ipv4_address: "172.20.0.5" } } } };
  const done = plan(directory, { a: ["./conf:/c:ro"], b: [] }, { keys });
  t.regex(outcome(done).join(), /but conf\/site contains 172.20.0.5; replace the address there with the name b$/);
});

test("the secrets of a path that is no longer mounted are obsolete without --prune", (t) => {
  const directory = checkoutWith(t, "kept", "gone");
  const live = deployed(plan(directory, { a: ["./kept:/k:ro", "./gone:/g:ro"] }).stack);
  const next = planServices(plan(directory, { a: ["./kept:/k:ro"] }).stack, live);
  t.deepEqual(
    obsoleteObjects(next, live, false).map(({ name }) => name.split(".")[0]),
    ["shop_gone"],
  );
});

for (const mount of ["./keys:/keys:ro", "./keys:/keys"]) {
  test(`a clone without the untracked files of ${mount} removes them only when asked to`, (t) => {
    const [mounts, says] = [{ web: [mount] }, { "./keys": "follow" }] as const;
    const first = running(plan(checkoutWith(t, "+keys/.gitkeep", "keys/old.pem"), mounts, { says }));
    const clone = checkoutWith(t, "+keys/.gitkeep");
    t.regex(plan(clone, mounts, first).stack.obstacles!.join(), /such as old\.pem, but this folder has no such files/);
    t.deepEqual(plan(clone, mounts, { ...first, says }).stack.obstacles, []);
    t.deepEqual(plan(checkoutWith(t, "+keys/.gitkeep", "keys/new.pem"), mounts, first).stack.obstacles, []);
  });
}

test("a mistyped read-only path gets a warning", (t) => {
  const { warnings } = plan(checkoutWith(t, "site.conf"), { web: ["./site.cnf:/site.conf:ro"] }).stack;
  t.deepEqual(warnings, ["./site.cnf does not exist, so service web gets an empty folder"]);
});

test("the engine chooses how the host's root propagates, and a mount that was deployed without options stays so", (t) => {
  const directory = checkoutWith(t);
  const mounts = { a: ["/:/rootfs:ro", "/:/host:ro,rslave", "/var/lib/docker/:/docker:ro"] };
  const optionsOf = ({ stack }: FolderPlan) => mountsOf(stack.services[0]!.spec).filter((one) => one.bindOptions);
  const current = plan(directory, mounts);
  t.like(
    hostConfigMounts(
      [],
      optionsOf(current).toSorted((a, b) => a.target.localeCompare(b.target)),
    ),
    {
      Binds: ["/var/lib/docker/:/docker:ro", "/:/host:ro,rslave", "/:/rootfs:ro"],
    },
  );
  const services = current.stack.services.map((one) =>
    withContainer(one, {
      mounts: mountsOf(one.spec).map((mount) =>
        mount.target === "/host" ? mount : { ...mount, bindOptions: undefined },
      ),
    }),
  );
  const bare = { ...current, stack: { ...current.stack, services } };
  for (const deployed of [bare, current])
    t.deepEqual(plan(directory, mounts, running(deployed)).stack.services, deployed.stack.services);
});

test("git is asked once for a folder, also outside of a repository", (t) => {
  const directory = checkoutWith(t, "bin/git");
  writeFileSync(join(directory, "bin/git"), '#!/bin/sh\necho asked >>"$2/calls"; exit 128');
  chmodSync(join(directory, "bin/git"), 0o755);
  const checkout = openCheckout(directory, { PATH: join(directory, "bin") });
  t.deepEqual([checkout.tracked(directory), checkout.tracked(directory)], [undefined, undefined]);
  t.is(readFileSync(join(directory, "calls"), "utf8"), "asked\n");
});

test("a volume that binds a path stays one where 0.5.0 has deployed it, also after down", (t) => {
  const directory = checkoutWith(t);
  const [mounts, file] = [{ a: ["pg:/d"] }, boundTo(`${variable("PWD")}/x`)];
  const old = plan(directory, mounts, boundTo(join(directory, "x")));
  for (const given of [running(old), removed(old)])
    t.deepEqual(plan(directory, mounts, { ...file, ...given }).stack.services, old.stack.services);
  t.like(mountsOf(plan(directory, mounts, file).stack.services[0]!.spec), [{ volumeOptions: { nocopy: false } }]);
});
