/** Obtains certificates by DNS-01 from pebble, with two real name servers. No proxy runs, and no host has an address. */
import type { RequestListener } from "node:http";
import test, { type ExecutionContext } from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { CertificateCause as Cause, DnsSettings } from "../../src/api/generated/tswarm/v1/ingress.js";
import { timestampMs } from "../../src/api/time.js";
import { DAY_MS, MINUTE_MS } from "../../src/manager/features/ingress/certificates/limits.js";
import { TXT_RECORDS } from "../../src/manager/features/ingress/certificates/records.js";
import { ingressSettings } from "../../src/manager/features/ingress/settings.js";
import { keptEvents } from "../../src/manager/features/monitoring/history/kept-events.js";
import { ownLoopbackAddress } from "../loopback-address.js";
import { Bed, deposing, serve } from "../manager/ingress/certificates/bed.js";
import { cloudflareListener } from "./cloudflare-server.js";
import { httpreqListener } from "./httpreq-server.js";
import { DNS_PORT, type DnsRecord, Nsd } from "./nsd.js";
import { type Pebble, startPebble } from "./pebble.js";

const ZONES = ["shop.test", "elsewhere.test"];
const NAME = "_acme-challenge.shop.test";
const TOKEN = "t".repeat(40);
const CREDENTIAL = "lego:swordfish";
const [first, second] = [0, 1].map(() => new Nsd(ownLoopbackAddress(), ZONES)) as [Nsd, Nsd];
const RESOLVER = `${first.address}:${DNS_PORT}`;
/** Another client's challenge is among them. */
const FIXED: readonly DnsRecord[] = [
  ...[first, second].flatMap(({ address }, at) => [
    ...ZONES.map((name) => ({ name, type: "NS", data: `ns${at}.elsewhere.test.` })),
    { name: `ns${at}.elsewhere.test`, type: "A", data: address },
  ]),
  { name: NAME, type: "TXT", data: '"foreign"' },
];
let pebble: Pebble;

test.before(async () => {
  await Promise.all([first, second].map((server) => server.serve(FIXED)));
  const own = { address: ownLoopbackAddress(), dnsPort: 8053, validitySeconds: 90 * 86_400 };
  pebble = await startPebble({ ...own, resolver: RESOLVER, env: { PEBBLE_AUTHZREUSE: "0" } });
});

test.after.always(() => Promise.all([pebble?.stop(), first.stop(), second.stop()]));

/** The zones as a provider keeps them. */
class Zones {
  /** The TXT records that the leader has added, and not removed. */
  added: readonly DnsRecord[] = [];
  /** The names of all that it has ever added. */
  readonly names: string[] = [];
  /** The servers that get changes. */
  servers = [first, second];
  isDown = false;

  constructor(readonly fixed: readonly DnsRecord[]) {}

  readonly records = (): readonly DnsRecord[] => [...this.fixed, ...this.added];

  readonly change = async (record: DnsRecord, isPresent: boolean): Promise<void> => {
    this.added = [...this.added.filter(({ data }) => data !== record.data), ...(isPresent ? [record] : [])];
    if (isPresent) this.names.push(record.name);
    await this.publish();
  };

  publish(): Promise<unknown> {
    return Promise.all(this.servers.map((server) => server.serve(this.records())));
  }
}

const PROVIDERS = {
  cloudflare: (zones: Zones) => cloudflareListener({ ...zones, token: TOKEN, zones: ZONES }),
  // It refuses a record that it has, as some providers do.
  httpreq: (zones: Zones) =>
    httpreqListener((name, value, isPresent) => {
      const data = `"${value}"`;
      if (isPresent && zones.added.some((one) => one.data === data)) throw new Error("it exists");
      return zones.change({ name, type: "TXT", data }, isPresent);
    }, CREDENTIAL),
};
type Provider = keyof typeof PROVIDERS;

/** Nobody leads yet. Its pauses are short. */
async function world(t: ExecutionContext, provider: Provider, more: readonly DnsRecord[] = []) {
  const zones = new Zones([...FIXED, ...more]);
  await zones.publish();
  const listener = PROVIDERS[provider](zones);
  const answer: RequestListener = (request, response) =>
    zones.isDown ? response.writeHead(503).end() : listener(request, response);
  const endpoint = `http://127.0.0.1:${await serve(t, "127.0.0.1", 0, answer)}/client/v4`;
  const dns = { provider, endpoint, secret: "dns", domains: ["shop.test"], resolvers: [RESOLVER] };
  const settings = { acmeDirectory: pebble.directory, acmeRoots: pebble.rootsPem, dns };
  const bed = await Bed.create(t, { settings, dnsPort: DNS_PORT });
  bed.clock.haste = 100;
  await bed.addSecret("dns", `${provider === "cloudflare" ? TOKEN : CREDENTIAL}\n`);
  const untilClean = () =>
    until("no record is left", () => zones.added.length + bed.store.view((read) => TXT_RECORDS.all(read)).length === 0);
  const changeDns = (change: Partial<DnsSettings>) =>
    bed.configure({ dns: DnsSettings.create({ ...bed.store.view(ingressSettings).dns, ...change }) });
  return { bed, zones, untilClean, changeDns };
}

for (const provider of ["cloudflare", "httpreq"] as const) {
  test.serial(
    `${provider}: the hosts below a domain share a wildcard, which is renewed, and no record is left`,
    async (t) => {
      const { bed, zones, untilClean } = await world(t, provider);
      const before = pebble.issued();
      bed.lead();
      const names = {
        "a.shop.test": "*.shop.test",
        "b.shop.test": "*.shop.test",
        "*.shop.test": "*.shop.test",
        "shop.test": "shop.test",
        "a.eu.shop.test": "*.eu.shop.test",
      };
      await bed.route(Object.keys(names).join());
      for (const [host, name] of Object.entries(names)) {
        t.is((await bed.untilServed(host)).subjectAltName, `DNS:${name}`);
        t.like(bed.status(host), { source: "acme", problem: undefined });
      }
      await untilClean();
      t.deepEqual(zones.names.toSorted(), ["_acme-challenge.eu.shop.test", NAME, NAME]);
      const shared = bed.pem("a.shop.test");
      await bed.route("new.shop.test");
      t.deepEqual([bed.pem("new.shop.test"), pebble.issued() - before], [shared, 3]);
      bed.clock.skip(timestampMs(bed.status("new.shop.test")!.nextAttempt) - bed.clock.now() + 1);
      await bed.untilServed("new.shop.test", shared);
      await untilClean();
      t.deepEqual(bed.actions("*.shop.test").slice(0, 2), ["issued", "renewed"]);
    },
  );

  test.serial(
    `${provider}: a wrong secret is explained without its content, and the order goes on with the right one`,
    async (t) => {
      const { bed, changeDns } = await world(t, provider);
      await bed.addSecret("old", "lego:revoked");
      await changeDns({ secret: "old" });
      const orders = pebble.orders();
      bed.lead();
      await bed.route("a.shop.test");
      const { problem } = await bed.untilProblem(
        "a.shop.test",
        Cause.CERTIFICATE_DNS_CHALLENGE,
        /HTTP status 40[13]: /,
      );
      t.regex(problem!.remedy, /--dns-secret/);
      t.false([btoa("lego:revoked"), "revoked"].some((form) => problem!.text.includes(form)));
      await changeDns({ secret: "dns" });
      await bed.untilServed("a.shop.test");
      t.is(pebble.orders() - orders, 1);
    },
  );

  for (const [index, what] of ["record", "provider's answer", "finalization"].entries()) {
    test.serial(`${provider}: a leader that is deposed before it stores the ${what} leaves no record`, async (t) => {
      const { bed, zones, untilClean } = await world(t, provider);
      const before = pebble.issued();
      await bed.route("a.shop.test");
      const old = bed.lead(deposing(bed.store, index + 4, false, () => bed.lead()));
      await bed.untilServed("a.shop.test");
      await untilClean();
      t.not(bed.leader, old);
      t.deepEqual([pebble.issued() - before, zones.names], [1, [NAME]]);
    });
  }
}

test.serial("the record follows CNAME records into another zone, but not a wildcard's", async (t) => {
  const { bed, zones, untilClean } = await world(t, "cloudflare", [
    { name: "_acme-challenge.eu.shop.test", type: "CNAME", data: "hop.shop.test." },
    { name: "hop.shop.test", type: "CNAME", data: "acme.elsewhere.test." },
    { name: "*.us.shop.test", type: "CNAME", data: "home.elsewhere.test." },
  ]);
  bed.lead();
  await bed.route("a.eu.shop.test,a.us.shop.test");
  await Promise.all(["a.eu.shop.test", "a.us.shop.test"].map((host) => bed.untilServed(host)));
  await untilClean();
  t.deepEqual(zones.names.toSorted(), ["_acme-challenge.us.shop.test", "acme.elsewhere.test"]);
});

const validations = () => pebble.log().split("Pulled a task from the Tasks queue").length;

test.serial("the CA is not asked while one name server lacks the record, though the resolver has it", async (t) => {
  const { bed, zones } = await world(t, "httpreq");
  zones.servers = [first];
  const before = validations();
  bed.lead();
  await bed.route("a.shop.test");
  await untilAdded(bed);
  bed.clock.skip(MINUTE_MS);
  await bed.untilProblem(
    "a.shop.test",
    Cause.CERTIFICATE_DNS_CHALLENGE,
    /^the name server ns1.elsewhere.test does not/,
  );
  t.is(validations(), before);
  await second.serve(zones.records());
  await bed.untilServed("a.shop.test");
  t.deepEqual([validations() - before, zones.names], [1, [NAME]]);
});

async function untilAdded(bed: Bed): Promise<void> {
  await until("the record is added", () =>
    bed.store.view((read) => TXT_RECORDS.all(read)).some(({ addedMs }) => addedMs > 0),
  );
}

test.serial(
  "a leader that never sees the record asks the CA after two minutes, and waits longer after a failure",
  async (t) => {
    const { bed, zones, untilClean } = await world(t, "httpreq");
    zones.servers = [];
    bed.lead();
    await bed.route("a.shop.test");
    await untilAdded(bed);
    bed.clock.skip(2 * MINUTE_MS);
    const { problem } = await bed.untilProblem(
      "a.shop.test",
      Cause.CERTIFICATE_DNS_CHALLENGE,
      /^the CA cannot validate/,
    );
    t.regex(problem!.remedy, /domain uses the DNS provider's/);
    await untilClean();
    zones.servers = [first];
    bed.clock.skip(MINUTE_MS);
    await untilAdded(bed);
    bed.clock.skip(5 * MINUTE_MS);
    await bed.untilProblem("a.shop.test", Cause.CERTIFICATE_DNS_CHALLENGE, /after 10 minutes/);
    bed.clock.skip(5 * MINUTE_MS);
    await bed.untilServed("a.shop.test");
  },
);

for (const [what, end] of Object.entries({
  "the route is removed": (bed: Bed) => bed.unroute(),
  "the ingress is disabled": (bed: Bed) => bed.configure({ isEnabled: false }),
})) {
  test.serial(`the next leader removes the record when ${what} during the order`, async (t) => {
    const { bed, zones, untilClean } = await world(t, "cloudflare");
    zones.servers = [];
    bed.lead();
    await bed.route("a.shop.test");
    await untilAdded(bed);
    await bed.leader.stop();
    await end(bed);
    bed.lead();
    await t.notThrowsAsync(untilClean());
  });
}

test.serial(
  "a record that cannot be removed holds up no certificate, and is named in the history after a day",
  async (t) => {
    const { bed, zones } = await world(t, "cloudflare");
    zones.servers = [];
    bed.lead();
    await bed.route("a.shop.test");
    await untilAdded(bed);
    zones.isDown = true;
    zones.servers = [first, second];
    await zones.publish();
    await bed.untilServed("a.shop.test");
    bed.clock.skip(DAY_MS);
    await until("it is given up", () => bed.actions("ingress").includes("failed"));
    t.regex(
      bed.store.view(keptEvents).at(-1)!.message,
      /^remove the TXT record _acme-challenge.shop.test with the value [\w-]{43} yourself: Cloudflare is not available/,
    );
  },
);

test.serial(
  "a domain that Cloudflare does not have, and a provider that cannot be reached, are explained",
  async (t) => {
    const { bed, changeDns } = await world(t, "cloudflare");
    await changeDns({ domains: ["other.test"] });
    bed.lead();
    await bed.route("a.other.test");
    await bed.untilProblem(
      "a.other.test",
      Cause.CERTIFICATE_DNS_CHALLENGE,
      /no active zone for _acme-challenge.other.test$/,
    );
    await changeDns({ endpoint: `http://${ownLoopbackAddress()}:8081` });
    t.truthy(
      await bed.untilProblem("a.other.test", Cause.CERTIFICATE_DNS_CHALLENGE, /cannot be reached: connection refused$/),
    );
  },
);

test.serial(
  "hosts keep the wildcard certificate when their domain is taken away, and a wildcard says what it needs",
  async (t) => {
    const { bed } = await world(t, "httpreq");
    bed.lead();
    await bed.route("a.shop.test,*.shop.test");
    await bed.untilServed("a.shop.test");
    const shared = bed.pem("a.shop.test");
    await bed.configure({ dns: undefined });
    await bed.changeLeader();
    await bed.untilProblem("*.shop.test", Cause.CERTIFICATE_DNS_CHALLENGE, /needs DNS-01$/);
    t.deepEqual([bed.pem("a.shop.test"), bed.pem("*.shop.test")], [shared, shared]);
  },
);
