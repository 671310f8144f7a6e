/** Tests what the drivers count. */
import type { ExecutionContext } from "ava";
import type { LoadBalancer, TrafficCounts, VirtualService } from "../../../ipvs/load-balancer.js";
import { addCounts, NO_TRAFFIC } from "../../../ipvs/traffic-counter.js";
import { LoadAwareDeadline } from "../../../scripts/fabric/poll.js";
import { pause } from "../../../src/async/timeout.js";
import { Conversation, spread, UdpCaller } from "./clients.js";
import type { Declare, DriverUnderTest } from "./driver.js";
import type { FamilyFixture } from "./family-fixture.js";
import type { TestHost } from "./test-network.js";
import { openTrafficBed } from "./traffic.js";

/** Uses a driver as the data plane does, and sums what it counts. */
export class Meter {
  readonly #host: TestHost;
  readonly #balancer: LoadBalancer;
  /** By "service backend". */
  readonly sums: Record<string, TrafficCounts> = {};

  constructor(host: TestHost, balancer: LoadBalancer) {
    this.#host = host;
    this.#balancer = balancer;
  }

  apply(...wanted: readonly VirtualService[]): void {
    this.#host.inside(() => this.#balancer.counter!.around(wanted, () => this.#balancer.apply(wanted)));
  }

  read(): void {
    for (const backend of this.#host.inside(() => this.#balancer.counter!.take())) {
      const key = `${backend.serviceId} ${backend.address}`;
      this.sums[key] = addCounts(this.sums[key] ?? NO_TRAFFIC, backend);
    }
  }

  /** Asserts the sums, for which IPVS takes up to two seconds. */
  async expect(t: ExecutionContext, expected: Readonly<Record<string, Partial<TrafficCounts>>>): Promise<void> {
    const reached = ([key, counts]: [string, Partial<TrafficCounts>]) =>
      Object.entries(counts).every(
        ([measure, count]) => (this.sums[key]?.[measure as keyof TrafficCounts] ?? 0) >= count,
      );
    const deadline = new LoadAwareDeadline(20_000);
    for (this.read(); !Object.entries(expected).every(reached) && !deadline.isOver; this.read()) await pause(100);
    t.deepEqual(Object.keys(this.sums).sort(), Object.keys(expected).sort());
    t.like(this.sums, expected);
  }
}

/** Sends three datagrams of 100 bytes in one flow. @returns what a load balancer should count for them */
export async function threeDatagrams(from: TestHost, address: string, port: number): Promise<TrafficCounts> {
  const headerBytes = (address.includes(":") ? 40 : 20) + 8;
  const caller = await UdpCaller.open(from, address, port);
  let responseBytes = 0;
  for (let sent = 0; sent < 3; sent++) {
    const { by, saw } = await caller.ask("x".repeat(100));
    responseBytes += headerBytes + `${by} ${saw}`.length;
  }
  caller.close();
  return { connections: 1, requestBytes: 3 * (headerBytes + 100), responseBytes };
}

export function counterTests(declare: Declare, driver: DriverUnderTest, cast: FamilyFixture): void {
  const { service, WEB, VIP, OTHER_VIP, CLIENT } = cast;
  const other = service([WEB[0]], { id: "db/shop", mark: 301, virtual: { address: OTHER_VIP, sourceAddress: CLIENT } });

  declare("counts each connection once and every packet, by service and backend", async (t) => {
    await using shop = await openTrafficBed(driver, cast);
    await shop.client.serveTcp(80);
    const meter = new Meter(shop.client, shop.balancer);
    meter.apply(service([WEB[0], CLIENT]), other);
    await spread(shop.client, VIP, 80, 6);
    // This one passes no load balancer.
    await spread(shop.client, WEB[0], 80, 1);
    const datagrams = await threeDatagrams(shop.client, OTHER_VIP, 80);
    const web = { [`web/shop ${WEB[0]}`]: { connections: 3 }, [`web/shop ${CLIENT}`]: { connections: 3 } };
    await meter.expect(t, { ...web, [`db/shop ${WEB[0]}`]: datagrams });
  });

  declare(
    "counts nothing twice when a backend returns or the driver is created anew, and keeps connections",
    async (t) => {
      await using shop = await openTrafficBed(driver, cast);
      // As a release that counted nothing would.
      shop.apply(service([WEB[0]]));
      const conversation = await Conversation.open(shop.client, VIP, 80);
      const first = new Meter(shop.client, driver.create());
      first.apply(service([WEB[0]]), other);
      t.is(await conversation.say("one"), "web-1: one");
      conversation.close();
      first.apply(other);
      first.read();
      // What IPVS has of that connection depends on when it has last summed its counters.
      delete first.sums[`web/shop ${WEB[0]}`];
      const datagrams = await threeDatagrams(shop.client, OTHER_VIP, 80);
      const key = `db/shop ${WEB[0]}`;
      await first.expect(t, { [key]: datagrams });

      const second = new Meter(shop.client, driver.create());
      second.apply(other);
      second.apply({ ...other, destinations: [{ address: WEB[1], weight: 1 }] });
      second.apply(other);
      await threeDatagrams(shop.client, OTHER_VIP, 80);
      await threeDatagrams(shop.client, OTHER_VIP, 80);
      await second.expect(t, { [key]: addCounts(datagrams, datagrams) });
    },
  );
}
