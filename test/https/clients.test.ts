/** Tests real clients against the proxies of three nodes, with pebble's certificates. Needs root. */
import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import test from "ava";
import { BUILD } from "../../src/host/installation.js";
import { seededContent } from "../chance.js";
import { PATIENCE_MS } from "../dashboard/browser/browser.js";
import { CLIENT } from "./bed.js";
import { launchClientBrowser } from "./browser.js";
import type { Echo } from "./programs/backend.js";
import { THREE_HOSTS, useHttpsBed } from "./use-bed.js";

const nextContent = seededContent();
const SHOP = "shop.example.test";
/** A name for each node, for a client that cannot be told where to connect. */
const AT_NODES = THREE_HOSTS.map((node) => `${node}.${SHOP}`);
const GRPC_PEER = [process.execPath, join(BUILD, "test/https/programs/grpc-peer.js")];
const WEBSOCKET_CLIENT = join(BUILD, "test/https/programs/websocket-client.js");

const bed = useHttpsBed(test, "hc", { hosts: THREE_HOSTS });

test.serial.before(async () => {
  await bed().enable();
  await bed().point(SHOP);
  for (const [at, name] of AT_NODES.entries()) await bed().point(name, [THREE_HOSTS[at]!]);
  await bed().createService("shop", { host: [SHOP, ...AT_NODES].join(",") }, ["--replicas", "2"]);
  for (const name of [SHOP, ...AT_NODES]) await bed().untilServed(name);
});

test.serial("Chromium follows the redirect, trusts the certificate, and opens a WebSocket", async (t) => {
  const browser = await launchClientBrowser(bed());
  t.teardown(() => browser.close());
  const page = await browser.newPage();
  page.setDefaultTimeout(PATIENCE_MS);
  const response = await page.goto(`http://${SHOP}/page`);
  t.is(page.url(), `https://${SHOP}/page`);
  t.regex((await response!.securityDetails())?.issuer ?? "", /^Pebble Intermediate CA/);
  t.is(await page.evaluate("performance.getEntriesByType('navigation')[0].nextHopProtocol"), "h2");
  t.is(await page.locator("output:not(:empty)").textContent(), "hello from https:");

  await bed().point("unrouted.example.test");
  await t.throwsAsync(page.goto("https://unrouted.example.test/"), { message: /ERR_(SSL|CERT)_/ });
});

test.serial("a gRPC client gets answers, errors and streams in both directions", async (t) => {
  const name = "grpc.example.test";
  await bed().point(name);
  await bed().createService("words", { host: name, protocol: "h2c" }, [], [...GRPC_PEER, "server"]);
  // A gRPC server refuses other content.
  await bed().untilServed(name, { holds: ({ status }) => status === 415 });
  const { stdout, stderr } = await bed().run(CLIENT, [...GRPC_PEER, "client", name, bed().rootFile]);
  t.is(stderr, "");
  t.deepEqual(JSON.parse(stdout), {
    unary: "ONE",
    refused: "INVALID_ARGUMENT: no word",
    split: ["a", "b", "c"],
    chat: ["x!", "y!", "z!"],
    chatStatus: "OK",
  });
});

test.serial("uploads of 70 MB that take more than a minute arrive whole, by HTTP/1.1 and HTTP/2", async (t) => {
  const content = nextContent(70 << 20);
  const file = join(bed().cluster.directory, "upload");
  writeFileSync(file, content);
  const upload = async (protocol: string) => {
    const flags = [protocol, "--max-time", "600", "--limit-rate", "1M", "--upload-file", file];
    const answer = await bed().curl(...flags, `https://${SHOP}/upload`);
    t.true(answer.includes(createHash("sha256").update(content).digest("hex")), answer);
  };
  await Promise.all(["--http1.1", "--http2"].map(upload));
});

test.serial("1,000 WebSockets survive 100 changes of other routes", async (t) => {
  const client = bed().cluster.spawn(CLIENT, [
    ...["env", `NODE_EXTRA_CA_CERTS=${bed().rootFile}`, process.execPath, "--experimental-websocket", "--no-warnings"],
    ...[WEBSOCKET_CLIENT, "1000", ...AT_NODES.map((name) => `wss://${name}/socket`)],
  ]);
  const counts = createInterface({ input: client.stdout! })[Symbol.asyncIterator]();
  t.is((await counts.next()).value, "1000");

  // Each change is awaited on all nodes, so that none is merged with the next.
  const isFrom = (service: string) => (answer: { body: string }) => answer.body.includes(`"service":"${service}"`);
  for (let round = 0; round < 10; round++) {
    const service = `other${round}`;
    const first = `a${round}.example.test`;
    const second = `b${round}.example.test`;
    await Promise.all([bed().point(first), bed().point(second)]);
    await bed().createService(service, { host: first });
    await bed().untilServed(first);
    await bed()
      .setLabel(service, "host", `${second},${SHOP}`)
      .then(
        () => t.fail("a route was claimed twice"),
        (error: Error) => t.regex(error.message, /shop\.example\.test/),
      );
    await bed().setLabel(service, "host", second);
    await bed().untilServed(second);
    await bed().setLabel(service, "path", "/v0");
    await bed().untilServed(second, { holds: ({ status }) => status === 404 });
    await bed().setLabel(service, "host", SHOP);
    await bed().untilServed(SHOP, { path: "/v0", holds: isFrom(service) });
    for (let version = 1; version <= 5; version++) {
      await bed().setLabel(service, "path", `/v${version}`);
      await bed().untilServed(SHOP, { path: `/v${version}`, holds: isFrom(service) });
    }
    await bed().tsctl("service", "rm", service);
    await bed().untilServed(SHOP, { path: "/v5", holds: isFrom("shop") });
  }

  client.kill("SIGTERM");
  t.is((await counts.next()).value, "1000");
});

test.serial("the X-Forwarded-For of a trusted proxy is kept", async (t) => {
  const { address } = bed().cluster.host(CLIENT);
  const forwardedFor = async () => {
    const answer = await bed().curl("--header", "X-Forwarded-For: 198.51.100.7", `https://${SHOP}/`);
    return String((JSON.parse(answer) as Echo).headers["x-forwarded-for"]);
  };
  t.is(await forwardedFor(), address);
  await bed().enable("--trusted-proxy", address);
  t.regex(await forwardedFor(), /^198\.51\.100\.7\b/);
});
