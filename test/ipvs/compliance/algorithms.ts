/** Tests the algorithms other than round robin. */
import type { VirtualService } from "../../../ipvs/load-balancer.js";
import { Conversation, spread } from "./clients.js";
import { type Declare, type DriverUnderTest, drifted } from "./driver.js";
import type { FamilyFixture } from "./family-fixture.js";
import { openTrafficBed } from "./traffic.js";

const SOURCE_HASH = { algorithm: "source-hash" } as const;

export function algorithmTests(declare: Declare, driver: DriverUnderTest, cast: FamilyFixture): void {
  const { service, WEB, VIP, CLIENT } = cast;

  declare("source hash keeps a client with its backend, and moves only the clients of one that drains", async (t) => {
    await using shop = await openTrafficBed(driver, cast);
    const { client } = shop;
    const sources = Array.from({ length: 12 }, (_, index) => cast.web(20 + index));
    for (const source of sources) client.carry(`${source}/${cast.prefixLength}`);
    const backends = async () => {
      const opened = await Promise.all(sources.map((source) => Conversation.open(client, VIP, 80, source)));
      // A FIN that is repeated after its backend's removal leaves a tracked connection, whose deletion would count as a change below.
      await Promise.all(opened.map((conversation) => conversation.end()));
      return opened.map(({ greeting }) => greeting.by);
    };
    shop.apply(service(WEB, SOURCE_HASH));
    const first = await backends();
    t.deepEqual([...new Set(first)].sort(), ["web-1", "web-2", "web-3"]);

    shop.apply(service({ [WEB[0]]: 0, [WEB[1]]: 1, [WEB[2]]: 1 }, SOURCE_HASH));
    const drained = await backends();
    t.false(drained.includes("web-1"));
    t.deepEqual(
      drained.map((by, index) => (first[index] === "web-1" ? "web-1" : by)),
      first,
    );

    // Another node has other marks and source addresses, and may have learned of the backends in another order.
    const elsewhere = { ...SOURCE_HASH, mark: 777, virtual: { address: VIP, sourceAddress: sources[0]! } };
    for (const backends of [[WEB[2]], [WEB[2], WEB[1]], WEB.toReversed()]) shop.apply(service(backends, elsewhere));
    t.deepEqual(await backends(), first);
    t.is(client.inside(() => driver.create().apply([service(WEB, elsewhere)])).changed, 0);
  });

  declare("a change of algorithm takes effect, shows as drift until then, and breaks no connection", async (t) => {
    await using shop = await openTrafficBed(driver, cast);
    const { client, balancer } = shop;
    shop.apply(service(WEB));
    const conversation = await Conversation.open(client, VIP, 80, CLIENT);
    const hashed = service(WEB, SOURCE_HASH);
    t.true(drifted(client.inside(() => driver.create().observe([hashed]))).includes("web/shop service different"));
    shop.apply(hashed);
    t.deepEqual(Object.values(await spread(client, VIP, 80, 3)), [3]);
    t.is(await conversation.say("one"), `${conversation.greeting.by}: one`);
    shop.apply(service(WEB, { algorithm: "round-robin" }));
    t.deepEqual(await spread(client, VIP, 80, 3), { "web-1": 1, "web-2": 1, "web-3": 1 });
    t.is(await conversation.say("two"), `${conversation.greeting.by}: two`);
    conversation.close();

    const least = (backends: readonly string[]): VirtualService =>
      service(backends, { algorithm: "least-connections" });
    if (!balancer.algorithms?.includes("least-connections")) {
      t.throws(() => shop.apply(least(WEB)), { message: /no-algorithm: id web\/shop, algorithm least-connections/ });
      return;
    }
    const held: Conversation[] = [];
    shop.apply();
    for (const backends of [[WEB[0]], [WEB[0]], [WEB[0]], [WEB[0], WEB[1]], [WEB[0], WEB[1]], [WEB[0], WEB[1]]]) {
      shop.apply(least(backends));
      held.push(await Conversation.open(client, VIP, 80));
    }
    t.deepEqual(
      held.map(({ greeting }) => greeting.by),
      ["web-1", "web-1", "web-1", "web-2", "web-2", "web-2"],
    );
    for (const one of held) one.close();
  });
}
