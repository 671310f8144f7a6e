/** What only the counters of nf_tables have: tables that somebody may remove, and exact counts up to the end of a service. */
import { execFileSync } from "node:child_process";
import { NftablesLoadBalancer } from "../../../ipvs/nftables/driver.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { spread } from "../compliance/clients.js";
import { Meter } from "../compliance/counters.js";
import { FAMILY_FIXTURES } from "../compliance/family-fixture.js";
import { openTrafficBed } from "../compliance/traffic.js";

const nft = (words: string) => execFileSync("/usr/sbin/nft", words.split(" "), { encoding: "utf8" });
const { service, WEB, VIP, PUBLISHED } = FAMILY_FIXTURES.ip;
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
