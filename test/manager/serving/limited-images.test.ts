/** Tests which images a limited certificate may run and push. */

import { status } from "@grpc/grpc-js";
import test from "ava";
import { Node, Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { ServiceImagesService, ServiceWrite } from "../../../src/api/generated/tswarm/v1/service_images.js";
import { LIMITED_CALLS } from "../../../src/manager/serving/limited/calls.js";
import { Scope } from "../../../src/manager/serving/limited/scope.js";
import { RESOLVED_IMAGES_LABEL } from "../../../src/model/images/service-images.js";
import type { ClientLimit } from "../../../src/model/labels/client-labels.js";
import { CREDENTIAL_HELPERS_LABEL } from "../../../src/model/labels/node-labels.js";
import { IMAGE_VOLUME_DRIVER } from "../../../src/model/labels/spec-labels.js";
import type { StoreReader } from "../../../src/store/tables.js";

const IN = "tswarm.internal";
const digest = (digit: number) => `sha256:${String(digit).repeat(64)}`;

interface Settings {
  readonly mounted?: string;
  readonly registryAuth?: string;
  readonly labels?: Record<string, string>;
}

function spec(name: string, image: string, { mounted, registryAuth = "", labels }: Settings = {}): ServiceSpec {
  const volumeOptions = { driverConfig: { name: IMAGE_VOLUME_DRIVER } };
  const mounts = mounted ? [{ type: MountType.VOLUME, source: mounted, target: "/files", volumeOptions }] : [];
  return ServiceSpec.fromPartial({
    annotations: { name, labels: { "com.docker.stack.namespace": name.replace(/_[a-z]+$/, ""), ...labels } },
    task: { runtime: { $case: "container", value: { image, mounts, pullOptions: { registryAuth } } } },
  });
}

const WEB = `${IN}/shop_web:latest@${digest(1)}`;
const step = (image: string) => ({ labels: { "tswarm.pre-start": JSON.stringify([{ command: ["migrate"], image }]) } });
const SERVICES = [
  spec("shop_web", WEB, { mounted: "assets:1" }),
  spec("shop_worker", `${IN}/common:1@${digest(6)}`),
  spec("shop_test_web", "nginx:1"),
  spec("bank_web", `${IN}/bank_web:latest@${digest(2)}`, step(`${IN}/migrations:1`)),
  spec("bank_worker", `${IN}/common:1@${digest(6)}`),
  spec("bank_twin", `${IN}/twin:1@${digest(5)}`),
  spec("bank_api", `registry.test/bank/api:1@${digest(7)}`, { registryAuth: "e30=" }),
  spec("bank_ledger", `cloud.test/ledger:1@${digest(7)}`),
  spec("bank_cache", `redis:7@${digest(8)}`),
  spec("bank_proxy", `traefik:3@${digest(9)}`),
].map((one) => Service.fromPartial({ id: one.annotations!.name, spec: one, previousSpecVersion: { index: 5 } }));
const NAMES = [
  { name: `${IN}/bank_web:next`, digest: digest(4), isLimited: true },
  { name: `${IN}/shop_web:twin`, digest: digest(5), isLimited: true },
  { name: `${IN}/redis:7`, digest: digest(0), isLimited: false },
];
const NODES = [Node.fromPartial({ description: { engine: { labels: { [CREDENTIAL_HELPERS_LABEL]: "cloud.test" } } } })];
const EARLIER = [spec("bank_web", `${IN}/old:1@${digest(3)}`, step(`${IN}/old-step:1`))];

function scope(limit: ClientLimit = { kind: "stack", names: ["shop"] }, services = SERVICES): Scope {
  const read = {
    get: (_: string, id: string) => services.find((one) => one.id === id),
    all: (kind: string) => (kind === "node" ? NODES : services),
  };
  const earlierSpecs = (_: StoreReader, { id }: Service) => (id === "bank_web" ? EARLIER : []);
  return new Scope(limit, read as unknown as StoreReader, [{ imageNames: () => NAMES, earlierSpecs }]);
}

const RUNS: readonly (readonly [what: string, image: string, owner?: string])[] = [
  ["its next build", `${IN}/shop_web:2`],
  ["a new repository", `${IN}/fresh:1`],
  ["a public image that another stack runs", "redis:8"],
  ["a repository that it shares already", `${IN}/common:2`],
  ["its own build that equals another stack's", `${IN}/shop_web:twin@${digest(5)}`],
  ["another stack's name", `${IN}/bank_web:latest`, "bank_web"],
  ["another stack's digest", `${IN}/shop_web@${digest(2)}`, "bank_web"],
  ["the digest of another stack's revision", `${IN}/shop_web@${digest(3)}`, "bank_web"],
  ["the digest of another stack's push", `${IN}/shop_web@${digest(4)}`, "bank_web"],
  ["the image of another stack's step", `${IN}/migrations:2`, "bank_web"],
  ["another stack's future build", `${IN}/bank_new:latest`, "bank_web"],
  ["another stack's image from a private registry", "registry.test/bank/api:1", "bank_api"],
  ["another stack's image that a credential helper pulls", "cloud.test/ledger:1", "bank_ledger"],
  ["an image that only nodes may have", "docker.io/library/nginx:1", "shop_test_web"],
];

for (const [what, image, owner] of RUNS) {
  test(`a limited certificate ${owner ? "cannot" : "can"} run or mount ${what}`, (t) => {
    const recorded = { [RESOLVED_IMAGES_LABEL]: JSON.stringify({ [image]: WEB }) };
    for (const wanted of [
      spec("shop_web", image, { mounted: "assets:1" }),
      spec("shop_web", WEB, { mounted: image }),
      spec("shop_web", WEB, { mounted: "assets:1", labels: recorded }),
    ]) {
      const change = () => scope().checkChange("shop_web", wanted);
      const message = new RegExp(
        `service shop_web cannot use .*, because that image belongs to service ${owner}; this certificate may only`,
      );
      if (owner) t.throws(change, { message });
      else t.notThrows(change);
    }
  });
}

test("a limited certificate cannot name an image by its ID, nor add a step", (t) => {
  const change = (image: string, more?: Settings) => () =>
    scope().checkChange("shop_web", spec("shop_web", image, { mounted: "assets:1", ...more }));
  for (const id of [digest(2), "2".repeat(12)]) t.throws(change(id), { message: /could be any image/ });
  t.throws(change(WEB, step(`${IN}/bank_web:latest`)), { message: /cannot change the setting.* of service/ });
});

const PUSHES: readonly (readonly [name: string, owner?: string])[] = [
  ["shop_web:latest"],
  ["shop_new:latest"],
  // Nobody has pushed that name with full access, so bank_proxy goes on getting the registry's image.
  ["traefik:3"],
  ["bank_web:other", "bank_web"],
  ["bank_api:latest", "bank_api"],
  ["bank_new:latest", "bank_web"],
  ["shop_test_new:latest", "shop_test_web"],
  ["common:2", "bank_worker"],
  ["migrations:1", "bank_web"],
  ["old-step:1", "bank_web"],
  ["redis:7", "bank_cache"],
];

for (const [name, owner] of PUSHES) {
  test(`a limited certificate ${owner ? "cannot" : "can"} push ${name}`, (t) => {
    const push = () => scope().checkImageName(`${IN}/${name}`);
    if (owner)
      t.throws(push, {
        message: new RegExp(
          `cannot push .*, because that image belongs to service ${owner}; this certificate may only`,
        ),
      });
    else t.notThrows(push);
  });
}

test("a certificate for one service of a stack pushes no build of the others", (t) => {
  const push = (name: string) => () => scope({ kind: "service", names: ["shop_web"] }).checkImageName(`${IN}/${name}`);
  t.notThrows(push("shop_web:2"));
  t.throws(push("shop_worker:2"), { message: /belongs to service shop_worker; this certificate may only/ });
});

test("a limited certificate may restore the previous version, but no older revision", (t) => {
  const { path, requestSerialize, requestDeserialize } = ServiceImagesService.update;
  const passedOn = (index: number): number | undefined => {
    const write = ServiceWrite.fromPartial({
      serviceId: "shop_web",
      spec: SERVICES[0]!.spec,
      restoredSpecVersion: { index },
    });
    return requestDeserialize(LIMITED_CALLS.get(path)!.checked!(requestSerialize(write), scope())).restoredSpecVersion
      ?.index;
  };
  t.deepEqual([5, 4].map(passedOn), [5, undefined]);
});

test("a limited certificate cannot push the image of its own service if that has access to its host", (t) => {
  const mounts = [{ type: MountType.BIND, source: "/srv", target: "/srv" }];
  const runtime = { $case: "container", value: { image: `${IN}/shop_proxy:1`, mounts } } as const;
  const proxy = Service.fromPartial({ id: "shop_proxy", spec: { ...spec("shop_proxy", ""), task: { runtime } } });
  const push = (name: string) => () => scope(undefined, [...SERVICES, proxy]).checkImageName(`${IN}/${name}`);
  for (const name of ["shop_proxy:1", "shop_proxy:next"])
    t.throws(push(name), { code: status.PERMISSION_DENIED, message: /bind mounts/ });
  t.notThrows(push("shop_web:2"));
});
