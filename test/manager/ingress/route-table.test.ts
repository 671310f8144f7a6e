import test from "ava";
import { Secret, Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ProxyConfig } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { checkRoutes } from "../../../src/manager/features/ingress/route-checks.js";
import { queueClaims } from "../../../src/manager/features/ingress/route-claims.js";
import { changesRoutes, routeTable } from "../../../src/manager/features/ingress/route-table.js";
import { formatCertificateSource } from "../../../src/model/ingress/http-routes.js";
import { STACK_LABEL, VERSION_LABEL } from "../../../src/model/labels/stack-labels.js";
import { MemoryProposer } from "../../../src/store/proposer.js";
import { Store } from "../../../src/store/store.js";
import { ManualClock } from "../manual-clock.js";
import { serviceWrite } from "../service-write.js";

type Values = Readonly<Record<string, string>>;

function routed(id: string, values: Values, others: Values = {}): Service {
  const own = Object.entries({ port: "80", ...values }).map(([name, text]) => [`tswarm.http.${name}`, text]);
  return Service.fromPartial({
    id,
    spec: { annotations: { name: id, labels: { ...Object.fromEntries(own), ...others } } },
  });
}

/** A store into which services are written without any check, as a rollback writes them. */
class Bed {
  readonly #clock = new ManualClock();
  readonly store = new Store(new MemoryProposer(), this.#clock);

  /** @param isQueued false for the writes of an earlier release */
  async write(services: readonly Service[], isQueued = true): Promise<void> {
    for (const service of services) {
      this.#clock.advance(1000);
      await this.store.update((tx) => {
        const before = tx.get("service", service.id);
        if (isQueued) queueClaims(tx, service, before);
        if (before) tx.update("service", { ...before, spec: service.spec });
        else tx.create("service", service);
      });
    }
  }

  get lines(): readonly string[] {
    const { routes, sources } = this.store.view(routeTable);
    return routes.map(({ host, path, shares }) => {
      const services = shares.map(({ serviceId, weight }) => `${serviceId}=${weight}`).join();
      return `${host}${path} ${services} ${formatCertificateSource(sources.get(host)!)}`;
    });
  }
}

const A = "a.test";
const B = "b.test";
const CASES: readonly (readonly [string, readonly Service[], readonly string[]])[] = [
  [
    "each host has each path, in order",
    [routed("web", { host: `${B},${A}`, path: "/x,/" }), routed("api", { host: A, path: "/api" })],
    [
      "a.test/ web=100 acme",
      "a.test/api api=100 acme",
      "a.test/x web=100 acme",
      "b.test/ web=100 acme",
      "b.test/x web=100 acme",
    ],
  ],
  ["bad labels route nothing", [routed("web", { host: "a b" })], []],
  [
    "services with weights share a route",
    [routed("web", { host: A, weight: "90" }), routed("new", { host: A, weight: "10" })],
    ["a.test/ web=90,new=10 acme"],
  ],
  [
    "an older service that returns to a route does not get it, whatever its holder changes",
    [
      routed("old", { host: B }),
      routed("web", { host: A }),
      routed("old", { host: A }),
      routed("web", { host: `${A},${B}` }),
    ],
    ["a.test/ web=100 acme", "b.test/ web=100 acme"],
  ],
  [
    "it gets the route when the holder lets go, and keeps it when that returns",
    [routed("web", { host: A }), routed("new", { host: A }), routed("web", { host: B }), routed("web", { host: A })],
    ["a.test/ new=100 acme"],
  ],
  [
    "each keeps its own path of a host",
    [
      routed("web", { host: A }),
      routed("api", { host: A, path: "/api" }),
      routed("web", { host: A, path: "/,/api" }),
      routed("api", { host: A, path: "/,/api" }),
    ],
    ["a.test/ web=100 acme", "a.test/api api=100 acme"],
  ],
  [
    "a holder that loses its weight gets all requests, not its canary",
    [
      routed("new", { host: B }),
      routed("web", { host: A, weight: "9" }),
      routed("new", { host: A, weight: "1" }),
      routed("web", { host: A }),
    ],
    ["a.test/ web=100 acme"],
  ],
  [
    "a host keeps its certificate until all of its services name another",
    [
      routed("web", { host: A }),
      routed("api", { host: A, path: "/api" }),
      routed("web", { host: A, certificate: "none" }),
    ],
    ["a.test/ web=100 acme", "a.test/api api=100 acme"],
  ],
];

for (const [title, writes, lines] of CASES) {
  test(title, async (t) => {
    const bed = new Bed();
    await bed.write(writes);
    t.deepEqual(bed.lines, lines);
  });
}

test("of claims that an earlier release has stored, that of the older service counts", async (t) => {
  const bed = new Bed();
  await bed.write([routed("z", { host: A, certificate: "none" }), routed("a", { host: A })], false);
  const { routes, unmet } = bed.store.view(routeTable);
  const share = { serviceId: "z", weight: 100, target: { port: 80, isH2c: false } };
  t.deepEqual(routes, [{ host: A, path: "/", shares: [share], isPlain: true }]);
  t.deepEqual(unmet, [
    {
      serviceId: "a",
      text: "the certificate setting for host a.test is ignored, because service z had the host first and sets none",
    },
    {
      serviceId: "a",
      text: "route a.test/ is served by service z, which had the route first; this service gets no requests for the route; remove the route from one of the two services",
    },
  ]);
});

test("a secret is the newest version of the stack's own, or else the one of that name", async (t) => {
  const bed = new Bed();
  await bed.write([routed("web", { host: A, certificate: "secret:tls" }, { [STACK_LABEL]: "shop" })]);
  const version = { [VERSION_LABEL]: "shop_tls" };
  const steps = [
    ["other_tls", {}, "tls"],
    ["tls", {}, "tls"],
    ["shop_tls", {}, "shop_tls"],
    ["shop_tls.10", version, "shop_tls.10"],
    ["shop_tls.9", version, "shop_tls.10"],
  ] as const;
  for (const [name, labels, chosen] of steps) {
    await bed.store.update((tx) =>
      tx.create("secret", Secret.fromPartial({ id: name, spec: { annotations: { name, labels } } })),
    );
    t.deepEqual(bed.lines, [`a.test/ web=100 secret:${chosen}`]);
  }
});

test("the longest routes within the cluster's limits fit one message, and more are refused", async (t) => {
  const bed = new Bed();
  const list = (count: number, item: (at: number) => string) =>
    Array.from({ length: count }, (_, at) => item(at)).join();
  const long = (number: number, hosts: number, paths: number) =>
    routed(`s${number}`.padEnd(25, "x"), {
      host: list(hosts, (at) => `h${number}-${at}`.padEnd(61, "x") + `.${"y".repeat(63)}`.repeat(3)),
      path: list(paths, (at) => `/${at}`.padEnd(200, "z")),
    });
  const services = Array.from({ length: 20 }, (_, at) => long(at, 100, at < 10 ? 2 : 3));
  await bed.write([...services, long(20, 1, 1)], false);
  const { routes, sources, unmet } = bed.store.view(routeTable);
  t.deepEqual([sources.size, routes.length], [2000, 5000]);
  t.regex(
    unmet.map(({ text }) => text).join(),
    /^its routes are not served, because a cluster has at most 2000 hosts and 5000 routes$/,
  );
  const hosts = [...sources.keys()].map((host) => ({ host, certificateId: "f".repeat(64) }));
  t.true(ProxyConfig.encode({ ...ProxyConfig.create(), routes, hosts }).finish().length < 3.5 * 2 ** 20);
  const change = (stored: Service, { spec }: Service) =>
    bed.store.view((read) => checkRoutes(serviceWrite(bed.store, spec!, stored), read));
  t.throws(() => change(long(20, 1, 1), long(20, 2, 1)), { message: /would have 2002 hosts, but the limit is 2000/ });
  t.throws(() => change(services[0]!, long(0, 100, 3)), { message: /would have 5101 routes, but the limit is 5000/ });
  t.notThrows(() => change(services[0]!, long(0, 100, 1)), "a cluster above the limit can shrink");
});

test("only a change of the routes' labels changes the table", (t) => {
  const web = routed("web", { host: A });
  t.true(changesRoutes(web, undefined));
  t.true(changesRoutes(Service.fromPartial({ id: "web" }), web));
  t.true(changesRoutes(routed("web", { host: A, weight: "1" }), web));
  t.false(changesRoutes(routed("web", { host: A }, { tier: "front" }), web));
  t.false(changesRoutes(Service.fromPartial({ id: "db" }), undefined));
});
