/** Tests which image a service gets when the registry is reachable and when it is not. */
import test from "ava";
import type { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { containerOf } from "../../../src/model/workload.js";
import { type ResolvePolicy, resolveImages } from "../../../src/stacks/deploy/images.js";
import { deployed, shop } from "./shop.js";

/** Nothing listens at this port, so that the look-up fails at once. */
const REGISTRY = "127.0.0.1:1";
const DIGEST = `@sha256:${"a".repeat(64)}`;
const FILE = `services: { web: { image: "${REGISTRY}/web:1" } }`;

const pinned = (spec: ServiceSpec): ServiceSpec => {
  const container = containerOf(spec.task)!;
  const value = { ...container, image: `${container.image}${DIGEST}` };
  return { ...spec, task: { ...spec.task!, runtime: { $case: "container", value } } };
};

const ROWS: readonly (readonly [what: string, tag: string, resolve: ResolvePolicy, image: string, warns: boolean])[] = [
  ["an unchanged image keeps its digest without a registry", "1", "always", `:1${DIGEST}`, true],
  ["an unchanged image is not looked up again", "1", "changed", `:1${DIGEST}`, false],
  ["an unchanged image keeps its digest", "1", "never", `:1${DIGEST}`, false],
  ["a changed image is looked up", "2", "changed", ":2", true],
  ["a changed image is taken as it is", "2", "never", ":2", false],
];

for (const [what, tag, resolve, expected, warns] of ROWS) {
  test(`--resolve-image ${resolve}: ${what}`, async (t) => {
    const warnings: string[] = [];
    const { specs } = await resolveImages(
      shop(FILE.replace(':1"', `:${tag}"`)),
      deployed(shop(FILE), pinned).services,
      {
        resolve,
        withAuth: false,
        env: { DOCKER_HOST: "unix:///nonexistent", DOCKER_CONFIG: "/nonexistent" },
        timeoutMs: 5000,
        warn: (text) => void warnings.push(text),
      },
    );
    t.is(containerOf(specs.get("web")?.task)?.image, `${REGISTRY}/web${expected}`);
    t.is(warnings.length, warns ? 1 : 0, warnings.join());
  });
}

const OFFLINE = { resolve: "never", withAuth: false, env: {}, timeoutMs: 5000, warn: () => {} } as const;

for (const image of ["nginx", "docker.io/library/nginx:latest"]) {
  test(`an unchanged image that is written as ${image} keeps its digest`, async (t) => {
    const stack = shop(`services: { web: { image: "${image}" } }`);
    const { specs } = await resolveImages(stack, deployed(stack, pinned).services, OFFLINE);
    t.is(containerOf(specs.get("web")?.task)?.image, `nginx:latest${DIGEST}`);
  });
}

test("the platform of the file restricts placement for as long as the file names it", async (t) => {
  const onArm = shop("services: { web: { image: nginx:1, platform: linux/arm64 } }");
  const { specs: created } = await resolveImages(onArm, [], OFFLINE);
  t.deepEqual(created.get("web")?.task?.placement?.platforms, [{ os: "linux", architecture: "arm64" }]);
  const { specs: updated } = await resolveImages(
    shop("services: { web: { image: nginx:1 } }"),
    deployed(onArm).services,
    OFFLINE,
  );
  t.deepEqual(updated.get("web")?.task?.placement?.platforms, []);
});
