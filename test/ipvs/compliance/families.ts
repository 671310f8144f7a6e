/** Tests IPv4 and IPv6 services in one namespace. */
import type { ExecutionContext } from "ava";
import * as fc from "fast-check";
import type { VirtualService } from "../../../ipvs/load-balancer.js";
import { forAll } from "../../for-all.js";
import { Conversation, codeOf, outcome } from "./clients.js";
import { type Declare, type DriverUnderTest, drifted } from "./driver.js";
import { FAMILY_FIXTURES, type FamilyFixture } from "./family-fixture.js";
import { wantedLists } from "./random-services.js";
import { type TestHost, TestNetwork } from "./test-network.js";

const { ip, ip6 } = FAMILY_FIXTURES;
/** The error codes with which a cut TCP connection can end. */
const ENDED = ["ECONNRESET", "EPIPE", "END"];
const prefixOf = ({ prefixLength }: FamilyFixture, address: string) => `${address}/${prefixLength}`;

interface Town extends AsyncDisposable {
  /** The client host, which has an IPv4 and an IPv6 address. */
  readonly client: TestHost;
}

/** Creates a network with the client, one IPv4 backend and one IPv6 backend. */
async function openTown(): Promise<Town> {
  const network = new TestNetwork();
  const client = network.host("client", prefixOf(ip6, ip6.CLIENT));
  client.carry(prefixOf(ip, ip.CLIENT));
  await network.host("web-4", prefixOf(ip, ip.WEB[0])).serveTcp(80);
  await network.host("web-6", prefixOf(ip6, ip6.WEB[0])).serveTcp(80);
  return { client, [Symbol.asyncDispose]: () => network[Symbol.asyncDispose]() };
}

export function familyTests(declare: Declare, driver: DriverUnderTest): void {
  const check = (title: string, run: (t: ExecutionContext, client: TestHost) => Promise<void>) =>
    declare(title, async (t) => {
      await using town = await openTown();
      await run(t, town.client);
    });
  const four = ip.service([ip.WEB[0]]);
  const six = ip6.service([ip6.WEB[0]], { id: "web/shop/6", mark: 301 });

  check("one service by both families; what comes and goes in one leaves the other alone", async (t, client) => {
    const balancer = driver.create();
    const apply = (...wanted: readonly VirtualService[]) => client.inside(() => balancer.apply(wanted).changed);
    apply(four);
    const withoutIpv6 = client.inside(() => driver.dump());
    const conversation4 = await Conversation.open(client, ip.VIP, 80);
    t.true(apply(four, six) > 0);
    t.is(await outcome(client, ip6.VIP, 80), "web-6");
    t.is(await conversation4.say("one"), "web-4: one");
    t.deepEqual(drifted(client.inside(() => driver.create().observe([four, six]))), []);
    t.is(apply(four, six), 0);

    const conversation6 = await Conversation.open(client, ip6.VIP, 80);
    apply(ip.service([]), six);
    t.true(ENDED.includes(codeOf(await t.throwsAsync(conversation4.say("two")))));
    t.is(await conversation6.say("one"), "web-6: one");
    t.is(await outcome(client, ip.VIP, 80), "ECONNREFUSED");
    apply(six);
    t.is(await conversation6.say("two"), "web-6: two");

    apply(four, { ...six, destinations: [] });
    t.true(ENDED.includes(codeOf(await t.throwsAsync(conversation6.say("three")))));
    t.is(await outcome(client, ip6.VIP, 80), "ECONNREFUSED");
    apply(four);
    t.is(await outcome(client, ip.VIP, 80), "web-4");
    t.is(
      client.inside(() => driver.dump()),
      withoutIpv6,
    );
  });

  check("a port of both families is two frontends, and each keeps its connections", async (t, client) => {
    const balancer = driver.create();
    const apply = (...wanted: readonly VirtualService[]) => client.inside(() => balancer.apply(wanted).changed);
    const both = [four, six].map((service) => ({ ...service, published: [{ protocol: "tcp", port: 80 }] as const }));
    apply(...both);
    t.deepEqual(drifted(client.inside(() => driver.create().observe(both))), []);
    t.is(apply(...both), 0);
    const conversation = await Conversation.open(client, ip.VIP, 80);
    apply(both[0]!, six);
    t.is(await conversation.say("one"), "web-4: one");
    conversation.close();
    const missing = client.inside(() => driver.create().observe(both)).filter(({ state }) => state !== "present");
    t.like(missing, [{ serviceId: six.id, found: "tcp6/80 maps to nothing" }]);
    t.is(missing.length, 1);
  });

  check("a driver that starts anew takes away what is left of IPv6", async (t, client) => {
    const before = client.inside(() => {
      driver.create().apply([four]);
      return driver.dump();
    });
    client.inside(() => driver.create().apply([four, six]));
    const next = driver.create();
    t.true(drifted(client.inside(() => next.observe([four]))).length > 0);
    t.true(client.inside(() => next.apply([four]).changed) > 0);
    t.is(
      client.inside(() => driver.dump()),
      before,
    );
  });

  check("any sequence of changes in both families leaves what a fresh start would", async (t, client) => {
    const before = client.inside(() => driver.dump());
    await forAll(
      t,
      [fc.array(wantedLists([ip, ip6]), { minLength: 2, maxLength: 6 })],
      { numRuns: driver.sequences },
      (lists) => {
        const balancer = driver.create();
        for (const wanted of lists) {
          client.inside(() => balancer.apply(wanted));
          const drifts = drifted(client.inside(() => driver.create().observe(wanted)));
          if (drifts.length > 0) throw new Error(drifts.join("; "));
        }
        return true;
      },
    );
    client.inside(() => driver.create().clear());
    t.is(
      client.inside(() => driver.dump()),
      before,
    );
  });
}
