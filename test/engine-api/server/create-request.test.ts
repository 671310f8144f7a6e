/** Tests which networks a request to create a container names, and the request that the engine gets instead. */
import test from "ava";
import {
  createConnectable,
  createForRuntime,
  createWarnings,
  readRequestedNetworks,
} from "../../../src/engine-api/server/attached/create-request.js";

const plain = (target: string) => ({ target, aliases: [], addresses: [] });

const REQUESTS: readonly (readonly [title: string, body: unknown, mode: string, networks: readonly object[]])[] = [
  ["nothing is asked for", undefined, "", []],
  ["no network is named", { Image: "a" }, "", []],
  ["docker run --network shop", { HostConfig: { NetworkMode: "shop" } }, "shop", [plain("shop")]],
  [
    "aliases and addresses, in keys of any case",
    {
      hostconfig: { networkMode: "shop" },
      NetworkingConfig: {
        EndpointsConfig: { shop: { Aliases: ["a"], IPAMConfig: { IPv4Address: "10.0.1.9", IPv6Address: "fd00::9" } } },
      },
    },
    "shop",
    [{ target: "shop", aliases: ["a"], addresses: ["10.0.1.9", "fd00::9"] }],
  ],
  [
    "endpoints take the place of the default network",
    { HostConfig: { NetworkMode: "default" }, NetworkingConfig: { EndpointsConfig: { shop: null } } },
    "shop",
    [plain("shop")],
  ],
  [
    "endpoints add to a network that was chosen",
    { HostConfig: { NetworkMode: "shop" }, NetworkingConfig: { EndpointsConfig: { stock: {} } } },
    "shop",
    [plain("shop"), plain("stock")],
  ],
  [
    "the links among the host's settings are those of the first network",
    {
      HostConfig: { NetworkMode: "shop", Links: ["db:sql"] },
      NetworkingConfig: { EndpointsConfig: { shop: {}, stock: { Links: ["a", "b:c"] }, back: {} } },
    },
    "shop",
    [
      { ...plain("shop"), driverAttachmentOpts: { "tswarm.links": "db:sql" } },
      { ...plain("stock"), driverAttachmentOpts: { "tswarm.links": "a b:c" } },
      plain("back"),
    ],
  ],
];

for (const [title, body, mode, networks] of REQUESTS) {
  test(`networks of a new container: ${title}`, (t) => t.deepEqual(readRequestedNetworks(body), { mode, networks }));
}

test("the engine creates a container without a network, for the OCI runtime that gives it one", (t) => {
  const body = {
    Image: "a",
    MacAddress: "02:42:00:00:00:01",
    HostConfig: { networkmode: "shop", Runtime: "runc", Memory: 7, Links: ["db"] },
    NetworkingConfig: { EndpointsConfig: { shop: {} } },
  };
  const HostConfig = { Memory: 7, NetworkMode: "none", Runtime: "tswarm" };
  t.deepEqual(createForRuntime(body), { Image: "a", HostConfig });
  t.is(createWarnings(body).length, 1);
  t.deepEqual(createWarnings({ Image: "a" }), []);
  t.throws(() => createForRuntime({ HostConfig: { Runtime: "kata" } }), {
    message: /^--runtime kata cannot be used on a swarm network; /,
  });
});

test("the engine gets its own networks of a container that is on both kinds", (t) => {
  const EndpointsConfig = { shop: { Aliases: ["a"] }, app: { MacAddress: "02:42:00:00:00:01" } };
  const body = {
    Image: "a",
    HostConfig: { NetworkMode: "shop", Links: ["db"] },
    NetworkingConfig: { EndpointsConfig },
  };
  t.deepEqual(createForRuntime(body, ["app"]), {
    Image: "a",
    HostConfig: { Links: ["db"], NetworkMode: "app", Runtime: "tswarm" },
    NetworkingConfig: { EndpointsConfig: { app: EndpointsConfig.app } },
  });
  t.deepEqual(createWarnings(body, ["app"]), []);
});

test("a container on the engine's networks gets the runtime only if it can be connected later", (t) => {
  t.deepEqual(createConnectable({ Image: "a" }), { Image: "a", HostConfig: { Runtime: "tswarm" } });
  const others = [
    { Runtime: "runc" },
    { NetworkMode: "host" },
    { NetworkMode: "none" },
    { NetworkMode: "container:a" },
    7,
  ];
  for (const HostConfig of others) t.is(createConnectable({ Image: "a", HostConfig }), undefined);
  for (const body of [undefined, null, [], { NetworkDisabled: true }]) t.is(createConnectable(body), undefined);
});
