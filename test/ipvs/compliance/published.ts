/** Published ports: packets that come from outside to a namespace like the ingress sandbox. */
import type { ExecutionContext } from "ava";
import type { LoadBalancer, VirtualService } from "../../../ipvs/load-balancer.js";
import { inNamespace } from "../../../netns/index.js";
import { ask, Conversation, codeOf, outcome, spread, UdpCaller } from "./clients.js";
import { Meter, threeDatagrams } from "./counters.js";
import type { Declare, DriverUnderTest } from "./driver.js";
import { repeatedSyns, untilSynIsTracked } from "./failover.js";
import type { FamilyFixture } from "./family-fixture.js";
import { type TestHost, TestNetwork } from "./test-network.js";

const ADDRESSES = {
  ip: { INGRESS: "10.77.0.2", ROUTER: "10.88.0.1", OUTSIDE: "10.88.0.9", hostBits: 32 },
  ip6: { INGRESS: "fd00:77::2", ROUTER: "2001:db8::1", OUTSIDE: "2001:db8::9", hostBits: 128 },
} as const;

interface Mesh extends AsyncDisposable {
  readonly ingress: TestHost;
  readonly client: TestHost;
  apply(...wanted: readonly VirtualService[]): void;
}

/** Creates a client on another link of the ingress, and backends that reply through the ingress. */
async function openMesh(driver: DriverUnderTest, { family, prefixLength, WEB }: FamilyFixture): Promise<Mesh> {
  const { INGRESS, ROUTER, OUTSIDE, hostBits } = ADDRESSES[family];
  const network = new TestNetwork();
  const ingress = network.host("ingress", `${INGRESS}/${prefixLength}`);
  const client = network.hostBehind(ingress, [`${ROUTER}/${prefixLength}`, `${OUTSIDE}/${prefixLength}`], "eth1");
  for (const [index, address] of WEB.slice(0, 2).entries()) {
    const web = network.host(`web-${index + 1}`, `${address}/${prefixLength}`, { [`${OUTSIDE}/${hostBits}`]: INGRESS });
    await (await web.serveTcp(8080)).serveUdp(5353);
  }
  const balancer: LoadBalancer = driver.create();
  return {
    ingress,
    client,
    apply: (...wanted) => {
      inNamespace(ingress.namespace, () => balancer.apply(wanted));
    },
    [Symbol.asyncDispose]: () => network[Symbol.asyncDispose](),
  };
}

const PORTS: VirtualService["published"] = [
  { protocol: "tcp", port: 8080 },
  { protocol: "udp", port: 5353 },
];

export function publishedTests(declare: Declare, driver: DriverUnderTest, cast: FamilyFixture): void {
  const { family } = cast;
  const { INGRESS, OUTSIDE } = ADDRESSES[family];
  const WEB = [cast.WEB[0], cast.WEB[1]] as const;
  const published: FamilyFixture["service"] = (destinations, over = {}) =>
    cast.service(destinations, { virtual: undefined, family, published: PORTS, ...over });
  const check = (title: string, run: (t: ExecutionContext, mesh: Mesh) => Promise<void>) =>
    declare(`published: ${title}`, async (t) => {
      await using mesh = await openMesh(driver, cast);
      await run(t, mesh);
    });

  check("connections and bytes are counted by service and backend", async (t, mesh) => {
    const meter = new Meter(mesh.ingress, driver.create());
    const dns = published([WEB[0]], { id: "dns/shop", mark: 301, published: [{ protocol: "udp", port: 5353 }] });
    meter.apply(published(WEB, { published: [{ protocol: "tcp", port: 8080 }] }), dns);
    await spread(mesh.client, INGRESS, 8080, 4);
    await meter.expect(t, {
      [`web/shop ${WEB[0]}`]: { connections: 2 },
      [`web/shop ${WEB[1]}`]: { connections: 2 },
      [`dns/shop ${WEB[0]}`]: await threeDatagrams(mesh.client, INGRESS, 5353),
    });
  });

  check("TCP and UDP reach all backends, which see the client's address", async (t, mesh) => {
    mesh.apply(published(WEB));
    t.deepEqual(await spread(mesh.client, INGRESS, 8080, 10), { "web-1": 5, "web-2": 5 });
    t.is((await ask(mesh.client, INGRESS, 8080)).saw, OUTSIDE);
    const udp = await UdpCaller.open(mesh.client, INGRESS, 5353);
    t.is((await udp.ask()).saw, OUTSIDE);
    udp.close();
  });

  check("without a backend the port is refused, also when the namespace has a listener there", async (t, mesh) => {
    mesh.apply(published(WEB));
    await (await mesh.ingress.serveTcp(8080)).serveUdp(5353);
    for (const wanted of [published([]), published({ [WEB[0]]: 0 })]) {
      mesh.apply(wanted);
      t.is(await outcome(mesh.client, INGRESS, 8080), "ECONNREFUSED");
      const udp = await UdpCaller.open(mesh.client, INGRESS, 5353);
      t.is(await udp.outcome(), "ECONNREFUSED");
      mesh.apply(published([WEB[1]]));
      t.is(await udp.outcome(), "web-2");
      udp.close();
    }
  });

  check("established connections to a removed backend end, and to a removed service", async (t, mesh) => {
    for (const after of [[published([WEB[1]])], []]) {
      mesh.apply(published([WEB[0]]));
      const conversation = await Conversation.open(mesh.client, INGRESS, 8080);
      t.is(await conversation.say("one"), "web-1: one");
      mesh.apply(...after);
      t.true(["ECONNRESET", "EPIPE", "END"].includes(codeOf(await t.throwsAsync(conversation.say("two")))));
    }
  });

  check(
    "a SYN that an unreachable backend has not answered goes to another one when it is repeated",
    async (t, mesh) => {
      mesh.apply(published([WEB[0]]));
      mesh.ingress.cutOff(WEB[0]);
      const pending = outcome(mesh.client, INGRESS, 8080);
      await untilSynIsTracked(mesh.ingress, family);
      const destinations = [
        { address: WEB[0], weight: 0, isUnreachable: true },
        { address: WEB[1], weight: 1 },
      ];
      mesh.apply(published([], { destinations }));
      const repeated = mesh.client.inside(repeatedSyns);
      t.is(await pending, "web-2");
      t.true(mesh.client.inside(repeatedSyns) - repeated <= 1, "no SYN is lost after the change");
    },
  );

  check("a port that is taken back is refused", async (t, mesh) => {
    mesh.apply(published([WEB[0]]));
    const conversation = await Conversation.open(mesh.client, INGRESS, 8080);
    mesh.apply(published([WEB[0]], { published: [{ protocol: "udp", port: 5353 }] }));
    t.is(await outcome(mesh.client, INGRESS, 8080), "ECONNREFUSED");
    if (driver.endsUnpublished) {
      t.true(["ECONNRESET", "EPIPE", "END"].includes(codeOf(await t.throwsAsync(conversation.say("one")))));
    } else {
      t.is(await conversation.say("one"), "web-1: one");
    }
    conversation.close();
  });

  check("a draining backend keeps its TCP connections, but not its UDP flows", async (t, mesh) => {
    mesh.apply(published([WEB[0]]));
    const conversation = await Conversation.open(mesh.client, INGRESS, 8080);
    const udp = await UdpCaller.open(mesh.client, INGRESS, 5353);
    t.is(await udp.outcome(), "web-1");
    mesh.apply(published({ [WEB[0]]: 0, [WEB[1]]: 1 }));
    t.is(await udp.outcome(), "web-2");
    udp.close();
    t.is(await conversation.say("still"), "web-1: still");
    t.deepEqual(await spread(mesh.client, INGRESS, 8080, 4), { "web-2": 4 });
    mesh.apply(published({ [WEB[0]]: 0 }));
    t.is(await conversation.say("there"), "web-1: there");
    conversation.close();
  });
}
