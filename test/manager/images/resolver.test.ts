/** Tests what the leader records for a tag, with nodes and a registry that answer from tables. test/deployments does the same with real ones. */

import test from "ava";
import { Node, Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole, NodeStatus_State as NodeState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import {
  AskRegistryResponse,
  FindLocalResponse,
  ImageLookUpService,
} from "../../../src/api/generated/tswarm/v1/image_look_up.js";
import { ResolveImages } from "../../../src/api/generated/tswarm/v1/service_images.js";
import type { NodeCaller } from "../../../src/manager/access/own-call.js";
import { ImageResolver } from "../../../src/manager/features/images/tags/image-resolver.js";
import { redactService } from "../../../src/manager/task-rules/registry-credentials.js";
import { asWritten, taskImages, withRecords } from "../../../src/model/images/service-images.js";
import { ENGINE_LABEL } from "../../../src/model/labels/node-labels.js";
import { IMAGE_VOLUME_DRIVER, PULL_LABEL } from "../../../src/model/labels/spec-labels.js";
import { MemoryProposer } from "../../../src/store/proposer.js";
import { Store } from "../../../src/store/store.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import { ManualClock } from "../manual-clock.js";

const TAG = "r.example/app:1";
const sha = (digit: number | string) => `sha256:${String(digit).repeat(64)}`;

interface Wish {
  readonly name?: string;
  readonly image?: string;
  readonly mounted?: string;
  readonly force?: number;
  readonly env?: string;
  readonly pull?: string;
  readonly stack?: string;
  readonly constraint?: string;
  readonly resolve?: ResolveImages;
}

/** A digit stands for the digest that consists of it. */
type RegistryState = number | "denies" | "fails" | "hangs";

/** What a node has: the image under the tag, and the one of the service's digest, as [digit of the id, date]. */
interface Holdings {
  readonly tagged?: readonly [number, number];
  readonly pinned?: readonly [number, number];
  readonly isOutdated?: boolean;
}

function specOf({
  name = "app",
  image = TAG,
  mounted,
  force = 0,
  env = "",
  pull,
  stack,
  constraint,
}: Wish): ServiceSpec {
  const mounts = mounted ? [{ source: mounted, volumeOptions: { driverConfig: { name: IMAGE_VOLUME_DRIVER } } }] : [];
  const value = {
    image,
    mounts,
    env: [env],
    labels: pull ? { [PULL_LABEL]: pull } : {},
    pullOptions: { registryAuth: "secret" },
  };
  return ServiceSpec.fromPartial({
    annotations: { name, labels: stack ? { "com.docker.stack.namespace": stack } : {} },
    task: {
      forceUpdate: force,
      runtime: { $case: "container", value },
      placement: { constraints: constraint ? [constraint] : [] },
    },
  });
}

class ResolverBed {
  readonly clock = new ManualClock();
  readonly store = new Store(new MemoryProposer(), this.clock);
  readonly resolver = new ImageResolver(
    this.store,
    { ask: (method, request) => this.#ask(method.path, request) } as NodeCaller,
    "a",
  );
  /** The registry as all nodes see it, or as each does. */
  registry: RegistryState | Readonly<Record<string, RegistryState>> = 1;
  holdings: Holdings = {};
  /** The questions to registries: node, image and credentials. */
  readonly asked: string[] = [];
  stored: Service | undefined;

  /** Adds nodes: "a" is the manager, "docker" runs Docker, and "down" is down. */
  static async of(...ids: readonly string[]): Promise<ResolverBed> {
    const world = new ResolverBed();
    for (const id of ids) {
      const labels = { ...AGENT_LABELS, [ENGINE_LABEL]: "docker 28" };
      const engine = id === "docker" ? { engineVersion: "28.5.2" } : { labels };
      const status = { state: id === "down" ? NodeState.DOWN : NodeState.READY };
      const role = id === "a" ? NodeRole.MANAGER : NodeRole.WORKER;
      const node = Node.fromPartial({ id, role, status, description: { hostname: id, engine } });
      await world.store.update((tx) => tx.create("node", node));
    }
    return world;
  }

  /** Stores a specification. @returns what its tasks run, as "@1" for a digest, "id 1" or "tag", followed by "!" after a warning; or "refused" */
  async write(wish: Wish): Promise<string> {
    const written = specOf(wish);
    const options = { resolve: wish.resolve ?? ResolveImages.WHEN_NEW };
    const stored = this.stored?.spec?.annotations?.name === written.annotations?.name ? this.stored : undefined;
    const { records, report } = await this.resolver.resolve({ written, stored, options });
    if (report.refusal !== "") return "refused";
    this.stored = { ...Service.fromPartial({ id: "s" }), spec: withRecords(written, records) };
    const last = taskImages(this.stored.spec?.task).at(-1)!;
    const digit = /sha256:(\d)/.exec(last)?.[1];
    return (
      (digit === undefined ? "tag" : last.includes("@") ? `@${digit}` : `id ${digit}`) +
      (report.warnings.length > 0 ? "!" : "")
    );
  }

  async #ask(path: string, request: { readonly nodeId: string }): Promise<unknown> {
    const { nodeId, image, registryAuth, pinnedImage } = request as Record<string, string>;
    if (path === ImageLookUpService.findLocal.path) {
      const { tagged, pinned, isOutdated } = this.holdings;
      return FindLocalResponse.fromPartial({
        tagged: tagged && { id: sha(tagged[0]), createdMs: tagged[1], hasDigest: true },
        pinned: pinned && {
          reference: pinnedImage || `${image}@${sha(pinned[0])}`,
          id: sha(pinned[0]),
          createdMs: pinned[1],
        },
        outdatedServiceIds: isOutdated ? ["s"] : [],
      });
    }
    this.asked.push(`${nodeId} ${image} ${registryAuth}`.trim());
    const state = typeof this.registry === "object" ? this.registry[nodeId!] : this.registry;
    if (state === "hangs") return new Promise(() => {});
    const answer = typeof state === "number" ? { digest: sha(state) } : { problem: "no", isDenied: state === "denies" };
    return AskRegistryResponse.fromPartial(answer);
  }
}

type Step = readonly [registry: RegistryState, holdings: Holdings, wish: Wish, runs: string];

const { ALWAYS, NEVER } = ResolveImages;
const CREATED: Step = [1, {}, {}, "@1"];
const BUILT: Step = ["fails", { tagged: [5, 10] }, {}, "id 5!"];
const UNRECORDED: Step = [1, {}, { resolve: NEVER }, "tag"];

const STORIES: Readonly<Record<string, readonly Step[]>> = {
  "the same tag keeps its digest": [CREATED, [2, {}, {}, "@1"], [2, {}, { env: "A=1" }, "@1"]],
  "a forced update resolves anew": [CREATED, [2, {}, { force: 1 }, "@2"], [3, {}, { force: 1 }, "@2"]],
  "a client that drops the counter forces nothing": [CREATED, [2, {}, { force: 1 }, "@2"], [3, {}, {}, "@2"]],
  "another tag is resolved": [CREATED, [2, {}, { image: "r.example/app:2" }, "@2"]],
  "a client's digest is kept": [
    [2, {}, { image: `${TAG}@${sha(1)}` }, "@1"],
    [2, {}, { image: `${TAG}@${sha(1)}`, force: 1 }, "@1"],
  ],
  "a service without a record gets none until it is forced": [
    UNRECORDED,
    [1, {}, { env: "A=1" }, "tag"],
    [1, {}, { force: 1 }, "@1"],
  ],
  "without resolving, a forced update keeps the digest": [CREATED, [2, {}, { force: 1, resolve: NEVER }, "@1"]],
  "a node's older tag does not replace a digest": [
    [1, {}, { image: `${TAG}@${sha(3)}` }, "@3"],
    ["fails", { tagged: [2, 10], pinned: [3, 20] }, { force: 1 }, "@3!"],
  ],
  "a later build replaces a digest": [CREATED, ["fails", { tagged: [2, 30], pinned: [1, 20] }, { force: 1 }, "id 2!"]],
  "a tag that was deleted keeps its digest": [CREATED, ["denies", {}, { force: 1 }, "@1!"]],
  "a new service gets the digest that a node has": [["fails", { pinned: [4, 10] }, {}, "@4!"]],
  "a denied tag is refused": [
    ["denies", {}, {}, "refused"],
    ["denies", {}, { pull: "always" }, "refused"],
    ["denies", {}, { pull: "missing" }, "refused"],
  ],
  "a denied tag is used if a node has it": [["denies", { tagged: [5, 10] }, {}, "id 5!"]],
  "a registry that fails refuses nothing": [["fails", {}, {}, "tag!"]],
  "a rebuild waits for a deployment": [
    BUILT,
    ["fails", { tagged: [6, 20] }, {}, "id 5"],
    ["fails", { tagged: [6, 20] }, { resolve: ALWAYS }, "id 6!"],
  ],
  "a changed container gets the rebuild, and no image of a registry": [
    BUILT,
    [1, { tagged: [6, 20] }, { env: "A=1" }, "id 6"],
  ],
  "without resolving, a forced update runs the tag's build": [
    BUILT,
    ["fails", {}, { force: 1, resolve: NEVER }, "tag"],
  ],
  "an unrecorded local image is deployed only when it was rebuilt": [
    UNRECORDED,
    ["fails", { tagged: [5, 10] }, { resolve: ALWAYS }, "tag!"],
    ["fails", { tagged: [6, 20], isOutdated: true }, { resolve: ALWAYS }, "id 6!"],
  ],
  "--pull always records nothing": [CREATED, [2, { tagged: [5, 10] }, { pull: "always" }, "tag"]],
  "--pull missing prefers the node's image": [[1, { tagged: [5, 10] }, { pull: "missing" }, "id 5"]],
  "--pull never asks no registry": [["denies", {}, { pull: "never" }, "tag"]],
  "a mounted image is resolved too": [[1, {}, { image: `${TAG}@${sha(3)}`, mounted: "r.example/data:1" }, "@1"]],
};

for (const [what, steps] of Object.entries(STORIES)) {
  test(what, async (t) => {
    const world = await ResolverBed.of("a", "b", "down");
    for (const [registry, holdings, wish, runs] of steps) {
      world.registry = registry;
      world.holdings = holdings;
      t.is(await world.write(wish), runs);
      if (runs !== "refused") t.deepEqual(asWritten(world.stored!.spec!), specOf(wish), "clients read what they wrote");
    }
  });
}

test("clients see no record, and a label that an earlier manager has left says nothing about another image", async (t) => {
  const world = await ResolverBed.of("a");
  await world.write({});
  const { spec } = world.stored!;
  t.deepEqual(taskImages(redactService(world.stored!).spec?.task), [TAG]);
  const other = specOf({ image: `${TAG}@${sha(2)}` });
  t.deepEqual(asWritten({ ...other, annotations: spec?.annotations }), other);
});

test("a tag is not refused while one of Docker's nodes may have it", async (t) => {
  const world = await ResolverBed.of("a", "docker");
  world.registry = "denies";
  t.is(await world.write({}), "tag!");
  t.false(world.asked.some((question) => question.startsWith("docker ")));
});

test("credentials go only to their registry, through managers and nodes that may run the service", async (t) => {
  const world = await ResolverBed.of("a", "b", "c");
  world.registry = "fails";
  await world.write({ mounted: "other.example/data:1", constraint: "node.hostname==c" });
  t.deepEqual(world.asked.sort(), [
    "a other.example/data:1",
    `a ${TAG} secret`,
    "c other.example/data:1",
    `c ${TAG} secret`,
  ]);
});

test("a further node is asked when the first does not reach the registry, within the time limit", async (t) => {
  const world = await ResolverBed.of("a", "b");
  world.registry = { a: "fails", b: 1 };
  t.is(await world.write({}), "@1");
  for (const [b, ms, runs] of [
    [2, 2500, "@2"],
    ["hangs", 8000, "@2!"],
  ] as const) {
    world.registry = { a: "hangs", b };
    const written = world.write({ force: ms });
    world.clock.advance(ms);
    t.is(await written, runs);
  }
});

test("the services of a deployment share a look-up, and the next deployment makes its own", async (t) => {
  const world = await ResolverBed.of("a");
  const write = (name: string, more: Wish = {}) => world.write({ name, stack: "shop", resolve: ALWAYS, ...more });
  t.is(await write("one"), "@1");
  world.registry = 2;
  t.is(await write("two"), "@1");
  t.is(await write("elsewhere", { stack: "other" }), "@2");
  t.is(await write("one"), "@2");
  world.registry = 3;
  world.clock.advance(1000);
  t.is(await write("three"), "@3");
  const before = world.asked.length;
  const writes = Array.from({ length: 40 }, (_, at) => ({
    written: specOf({ name: `s${at}` }),
    stored: undefined,
    options: { resolve: ALWAYS },
  }));
  t.deepEqual(new Set((await world.resolver.preview(writes)).map(({ image }) => image)), new Set([`${TAG}@${sha(3)}`]));
  t.is(world.asked.length, before + 1);
});

test("a tag that one of Docker's nodes may have is not refused", async (t) => {
  const world = await ResolverBed.of("a");
  const description = { hostname: "d", engine: { engineVersion: "29.7.2" } };
  await world.store.update((tx) => tx.create("node", Node.fromPartial({ id: "d", description })));
  world.registry = "denies";
  t.is(await world.write({}), "tag!");
});
