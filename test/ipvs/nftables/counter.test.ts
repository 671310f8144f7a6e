/** What only the counters of nf_tables have: tables that somebody may remove, and exact counts up to the end of a service. */
import { execFileSync } from "node:child_process";
import { KernelSockets } from "../../../ipvs/kernel-sockets.js";
import { NftablesLoadBalancer } from "../../../ipvs/nftables/driver.js";
import { choosePacketFilter } from "../../../netns/packet-filter/choose.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { Conversation, codeOf, spread, UdpCaller } from "../compliance/clients.js";
import { Meter } from "../compliance/counters.js";
import { FAMILY_FIXTURES } from "../compliance/family-fixture.js";
import { openTrafficBed } from "../compliance/traffic.js";

const nft = (words: string) => execFileSync("/usr/sbin/nft", words.split(" "), { encoding: "utf8" });
const { service, WEB, VIP, OTHER_VIP, CLIENT, PUBLISHED } = FAMILY_FIXTURES.ip;
const driver = { create: () => new NftablesLoadBalancer({ balancesIpv6: false }) };
const options = { needs: ["nftables", "bridge"] } as const;

for (const damage of ["flush table ip tswarm-count-virtual", "delete table ip tswarm-count-virtual"]) {
  kernelTest(`counting goes on after nft ${damage}`, options, async (t) => {
    await using shop = await openTrafficBed(driver, FAMILY_FIXTURES.ip);
    const meter = new Meter(shop.client, shop.balancer);
    meter.apply(service([WEB[0]]));
    await spread(shop.client, VIP, 80, 2);
    meter.read();
    shop.client.inside(() => nft(damage));
    meter.read();
    await spread(shop.client, VIP, 80, 3);
    await meter.expect(t, { [`web/shop ${WEB[0]}`]: { connections: 5 } });
  });
}

kernelTest("a service keeps its counts when another takes its address, and nft lists them", options, async (t) => {
  await using shop = await openTrafficBed(driver, FAMILY_FIXTURES.ip);
  const meter = new Meter(shop.client, shop.balancer);
  meter.apply(service([WEB[0]], { published: PUBLISHED }));
  await spread(shop.client, VIP, 80, 2);
  meter.apply(service([WEB[0]], { id: "next/shop", mark: 301 }));
  await spread(shop.client, VIP, 80, 1);
  await meter.expect(t, { [`web/shop ${WEB[0]}`]: { connections: 2 }, [`next/shop ${WEB[0]}`]: { connections: 1 } });
  const listed = shop.client.inside(() => nft("list ruleset"));
  t.regex(listed, /10\.99\.0\.1 \. 10\.77\.0\.11 [^\n]*counter packets 3 /);
  shop.client.inside(() => driver.create().clear());
  t.is(
    shop.client.inside(() => nft("list tables")),
    "",
  );
});

kernelTest("the counters tell which virtual addresses a namespace has called", options, async (t) => {
  await using shop = await openTrafficBed(driver, FAMILY_FIXTURES.ip);
  const balancer = driver.create();
  const called = (): readonly string[] =>
    shop.client.inside(() => {
      using kernel = new KernelSockets();
      return [...balancer.counter.calledAddresses(kernel)!];
    });
  const other = service([WEB[0]], { id: "db/shop", mark: 301, virtual: { address: OTHER_VIP, sourceAddress: CLIENT } });
  new Meter(shop.client, balancer).apply(service(WEB), other);
  t.deepEqual(called(), []);
  await spread(shop.client, WEB[0], 80, 1);
  t.deepEqual(called(), []);
  await spread(shop.client, OTHER_VIP, 80, 1);
  t.deepEqual(called(), [OTHER_VIP]);
});

/** What may happen between the opening of a connection and the removal of its backend. */
const meanwhile: Readonly<Record<string, readonly string[]>> = {
  nothing: [],
  "its elements are gone": ["connections", "requests", "responses"].map(
    (set) => `flush set ip tswarm-count-virtual ${set}`,
  ),
  "the table is gone": ["delete table ip tswarm-count-virtual"],
};

for (const [title, commands] of Object.entries(meanwhile)) {
  kernelTest(`a connection to a removed backend ends while traffic is counted: ${title}`, options, async (t) => {
    await using shop = await openTrafficBed(driver, FAMILY_FIXTURES.ip);
    const meter = new Meter(shop.client, shop.balancer);
    meter.apply(service([WEB[0]]));
    meter.read();
    const conversation = await Conversation.open(shop.client, VIP, 80);
    t.is(await conversation.say("one"), "web-1: one");
    for (const command of commands) shop.client.inside(() => nft(command));
    meter.apply(service([WEB[1]]));
    t.true(["ECONNRESET", "EPIPE", "END"].includes(codeOf(await t.throwsAsync(conversation.say("two")))));
  });
}

kernelTest("a client behind the namespace is counted, and leaves a backend that drains", options, async (t) => {
  await using shop = await openTrafficBed(driver, FAMILY_FIXTURES.ip);
  const behind = shop.network.hostBehind(shop.client, ["100.64.0.1/24", "100.64.0.2/24"]);
  const match = { source: `${behind.address}/32` };
  const masquerade = { key: "gateway", hook: "postrouting", match, action: { kind: "masquerade" } } as const;
  shop.client.inside(() => choosePacketFilter().filter.apply([masquerade]));
  const meter = new Meter(shop.client, shop.balancer);
  meter.apply(service([WEB[0]]));
  meter.read();
  const udp = await UdpCaller.open(behind, VIP, 80);
  t.teardown(() => udp.close());
  t.is(await udp.outcome(), "web-1");
  meter.apply(service({ [WEB[0]]: 0, [WEB[1]]: 1 }));
  t.is(await udp.outcome(), "web-2");
  await meter.expect(t, { [`web/shop ${WEB[0]}`]: { connections: 1 }, [`web/shop ${WEB[1]}`]: { connections: 1 } });
});
