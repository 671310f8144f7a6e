/** Tests when tsctl warns of data in a bind mount that nothing ties to its node. */

import { Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { Mount_Type as MountType } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { ListPinsResponse } from "../../src/api/generated/tswarm/v1/volume_pins.js";
import { FindDirectoriesResponse } from "../../src/api/generated/tswarm/v1/volumes.js";
import { openConnection } from "../../src/client/open-connection.js";
import { leftByDrain } from "../../src/operations/volumes/left-data-warnings.js";
import { HOST1, id, taskOf } from "./fixtures.js";
import { test } from "./shop.js";

interface Settings {
  readonly mount?: object;
  readonly more?: readonly object[];
  readonly replicas?: number;
  readonly constraints?: readonly string[];
  readonly labels?: Readonly<Record<string, string>>;
  readonly image?: string;
}

function serviceOf({
  mount,
  more = [],
  replicas = 1,
  constraints = [],
  labels = {},
  image = "db:1",
}: Settings): Service {
  const mounts = [{ type: MountType.BIND, source: "/srv/db", target: "/data", ...mount }, ...more];
  const task = { runtime: { $case: "container", value: { image, mounts } }, placement: { constraints } } as const;
  const mode = { $case: "replicated", value: { replicas } } as const;
  return Service.fromPartial({ id: id("db"), spec: { annotations: { name: "db", labels }, task, mode } });
}

const CASES: readonly (readonly [string, Settings, boolean])[] = [
  ["a local directory", {}, true],
  ["a constraint that several nodes meet", { constraints: ["node.hostname!=host9"] }, true],
  ["a directory that the engine creates", { mount: { source: "/new", bindOptions: { createmountpoint: true } } }, true],
  ["a template", { mount: { source: "/srv/{{.Service.Name}}/data" } }, true],
  ["a missing source", { mount: { source: "/new" } }, false],
  ["a file or a share", { mount: { source: "/mnt/nas" } }, false],
  ["a read-only mount", { mount: { readonly: true } }, false],
  ["two replicas", { replicas: 2 }, false],
  ["a constraint that one node meets", { constraints: ["node.hostname==host1"] }, false],
  ["a pinned volume", { more: [{ type: MountType.VOLUME, source: "rows", target: "/rows" }] }, false],
  ["the label that pins it", { labels: { "tswarm.volume.pin": "/data" } }, false],
  ["the label of a cache", { labels: { "tswarm.volume.scope": "per-node" } }, false],
];

test("a drain warns of a local directory that nothing ties the service to", async (t) => {
  const { peer } = t.context;
  const connection = openConnection({ kind: "unix", path: peer.socket }, { timeoutMs: 60_000 });
  t.teardown(() => connection.close());
  const use = (service: Service) => {
    peer.services = [service];
    peer.tasks = () => [taskOf(service, 1)];
  };
  use(serviceOf({}));
  t.regex(
    (await leftByDrain(connection, HOST1, false)).join(),
    /may keep data in \/srv\/db/,
    "a node that does not answer",
  );

  const found = FindDirectoriesResponse.fromPartial({ local: ["/srv/db", "/srv/"], missing: ["/new"] });
  peer.overrides.set("findDirectories", () => found);
  for (const [what, settings, warns] of CASES) {
    const service = serviceOf(settings);
    use(service);
    const lines = await leftByDrain(connection, HOST1, false);
    t.is(lines.filter((line) => line.includes("tswarm.volume.pin=/data")).length, warns ? 1 : 0, what);
    t.is(lines.length, warns ? 1 : 0, what);
  }
  use(serviceOf({}));
  const directories = [{ serviceId: id("db"), path: "/srv/db", nodeId: HOST1.id, isTied: true }];
  peer.overrides.set("listPins", () => ListPinsResponse.fromPartial({ derived: { directories } }));
  t.deepEqual(await leftByDrain(connection, HOST1, false), [], "a directory that ties its service");
});
