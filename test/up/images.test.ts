/** Tests which images `tsctl up` looks up, and how services name the builds of others. test/deployments has real registries. */
import test from "ava";
import { Node, Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ClusterImage } from "../../src/api/generated/tswarm/v1/cluster_images.js";
import type { StackService } from "../../src/rollout/stack.js";
import { withContainer } from "../../src/stacks/compose/meaning/changes.js";
import { planBuilds } from "../../src/stacks/deploy/build-plan.js";
import { imagesIn } from "../../src/stacks/deploy/built-names.js";
import { chooseOwnImages } from "../../src/stacks/deploy/cluster-images.js";
import { type PullFacts, planPull } from "../../src/stacks/project/pull-plan.js";
import { imageUses } from "../../src/stacks/project/pulls.js";
import { loadText } from "../stacks/load-text.js";

const DAY_MS = 86_400_000;
const sha = (digit: number) => `sha256:${String(digit).repeat(64)}`;
const PINNED = `app:1@${sha(1)}`;
const WEB = "tswarm.internal/shop_web:latest";
const load = (services: string, readsBuilds = true) =>
  loadText(`services: { ${services} }`, { meaning: "compose", readsBuilds });
const deployed = (service: StackService, image: string) =>
  Service.fromPartial({ spec: withContainer(service, { image }).spec });

test("the policies with a period are read, and only those without effect get a warning", (t) => {
  for (const [keys, refreshMs, warnings] of [
    ["pull_policy: daily", DAY_MS, 0],
    ["pull_policy: weekly", 7 * DAY_MS, 0],
    ["pull_policy: every_1d12h", 1.5 * DAY_MS, 0],
    ["pull_policy: build, build: .", undefined, 0],
    ["pull_policy: build", undefined, 1],
    ["pull_policy: every_day", undefined, 1],
  ] as const) {
    const stack = load(`web: { image: app, ${keys} }`);
    t.deepEqual([stack.services[0]!.refreshMs, stack.warnings.length], [refreshMs, warnings], keys);
  }
});

const COPY = `tswarm.internal/shop_kept/app:1@${sha(1)}`;
const NEXT = { replaces: PINNED, pulled: { image: `app:1@${sha(2)}`, platforms: [] } };
const PULLS: readonly (readonly [keys: string, running: string | undefined, Partial<PullFacts>, expected: string])[] = [
  ["", PINNED, {}, ""],
  ["", undefined, {}, "login"],
  ["", PINNED, { isRejected: true }, "login"],
  ["", PINNED, { pull: "always" }, "newest"],
  ["", undefined, { pull: "never", resolve: "never" }, "nodes"],
  ["", PINNED, { record: { next: NEXT } }, "again login"],
  ["", `app:1@${sha(3)}`, { record: { next: NEXT } }, ""],
  ["pull_policy: always", PINNED, {}, "newest"],
  ["pull_policy: always", PINNED, { pull: "missing" }, ""],
  ["pull_policy: always", PINNED, { resolve: "never" }, ""],
  ["pull_policy: always", "app:1", {}, "warning"],
  ["pull_policy: always", "app:1", { pull: "always" }, "newest"],
  ["pull_policy: always, build: .", PINNED, {}, "warning"],
  ["pull_policy: always", COPY, {}, "warning"],
  ["pull_policy: always", COPY, { keepsImages: true }, "again"],
  ["pull_policy: always", `tswarm.internal/app:1@${sha(1)}`, {}, "again"],
  ["pull_policy: missing", PINNED, {}, ""],
  ["pull_policy: missing", undefined, {}, "newest"],
  ["pull_policy: never", undefined, {}, ""],
  ["pull_policy: never", "app:1", { pull: "always" }, "warning"],
  ["pull_policy: daily", PINNED, {}, ""],
  ["pull_policy: daily", PINNED, { record: { lookedUpMs: 1 } }, ""],
  ["pull_policy: daily", PINNED, { record: { lookedUpMs: 0 } }, "newest"],
];

test("an image is looked up when its policy, --pull or an earlier pull says so", (t) => {
  for (const [keys, running, facts, expected] of PULLS) {
    const stack = load(`web: { image: "app:1", ${keys} }`);
    const [use] = imageUses(stack, running ? [deployed(stack.services[0]!, running)] : [], []);
    const usual = { pull: undefined, record: undefined, keepsImages: false, isRejected: false, nowMs: DAY_MS };
    const { change, find, warning } = planPull(stack, use!, { ...usual, resolve: "changed", ...facts });
    const seen = [change?.resolve && "again", find, warning && "warning"].filter(Boolean).join(" ");
    t.is(seen, expected, JSON.stringify([keys, running, facts]));
  }
});

/** Returns the images of the last service after a build of `web`. @param running the images of the two services so far */
function afterBuild(services: string, running: readonly string[] = []): readonly string[] {
  const stack = load(services);
  const live = running.map((image, at) => deployed(stack.services[at]!, image));
  const built = new Map([[WEB, ClusterImage.fromPartial({ names: [WEB], digest: sha(2) })]]);
  const own = chooseOwnImages(stack, { live, kept: [], built, resolve: "changed" });
  const { name, spec } = own.stack.services.at(-1)!;
  const [main, ...others] = imagesIn(spec);
  return [own.images.get(name)?.image ?? main!, ...others];
}

test("Compose's names of a build stand for it", (t) => {
  const built = `${WEB}@${sha(2)}`;
  for (const [keys, expected] of [
    ["image: shop-web", [built]],
    ["image: shop_web", [built]],
    ["image: 'docker.io/library/shop-web:latest'", [built]],
    ["image: 'shop-web:1'", ["shop-web:1"]],
    ["image: app, pre_start: [{ image: shop-web, command: a }]", ["app:latest", built]],
    ["image: app, volumes: [{ type: image, source: shop-web, target: /a }]", ["app:latest", built]],
  ] as const)
    t.deepEqual(afterBuild(`web: { build: . }, worker: { ${keys} }`), [...expected], keys);
  const services = "web: { build: . }, worker: { image: shop-web }";
  t.deepEqual(afterBuild(services, [built, "shop-web"]), ["shop-web:latest"], "an unchanged up replaces no task");
  t.deepEqual(afterBuild(services, [`${WEB}@${sha(1)}`, "shop-web"]), [built]);
  t.throws(
    () =>
      chooseOwnImages(load("web: { build: ., profiles: [x] }, worker: { image: shop-web }"), {
        live: [],
        kept: [],
        built: new Map(),
        resolve: "changed",
      }),
    { message: /no image for worker yet; .*"tsctl build"/ },
  );
});

test("a build comes after those that it starts from, which get the name that it uses", (t) => {
  const description = { platform: { os: "linux", architecture: "x86_64" }, engine: { engineVersion: "28" } };
  for (const [web, base, expected] of [
    ["dockerfile_inline: FROM --platform=a shop-base AS b", "", "base shop-base, web"],
    ['dockerfile_inline: "FROM a\\nCOPY --from=shop-base:latest a a"', "", "base shop-base, web"],
    ["args: [BASE=shop-base]", "", "base shop-base, web"],
    ["dockerfile_inline: FROM shop_base", "", "base, web"],
    ["dockerfile_inline: FROM parent", "image: parent", "base, web"],
    ["dockerfile_inline: FROM shop-web", "", "web shop-web, base"],
    ['dockerfile_inline: "# COPY --from=shop-base"', "", "web, base"],
    ["additional_contexts: ['a=service:base']", "profiles: [x]", "base, web"],
  ] as const) {
    const stack = load(`web: { build: { ${web} } }, base: { build: base, ${base} }`);
    const { builds } = planBuilds(stack, [Node.fromPartial({ description })], [], ({ dockerfile = "" }) => dockerfile);
    t.is(builds.map(({ services, localTags }) => [...services, ...localTags].join(" ")).join(", "), expected, web);
  }
});
