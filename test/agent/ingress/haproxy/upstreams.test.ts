/** Routes to machines outside of the cluster, in a real HAProxy. test/https/route-rules.test.ts has them in a node's sandbox. */
import { writeFileSync } from "node:fs";
import { Agent } from "node:http";
import test from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import { resolveOnHost } from "../../../../src/agent/ingress/haproxy/outside.js";
import type { ProxyRoute } from "../../../../src/api/generated/tswarm/v1/ingress.js";
import { selfSignedCertificate } from "../../../../src/security/pki/self-signed.js";
import { ownLoopbackAddress } from "../../../loopback-address.js";
import { temporaryDirectory } from "../../../temporary-directory.js";
import { answerer, seenIn, send } from "./clients.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { Task } from "./tasks.js";
import { plain, withRules } from "./wanted.js";

function upstream(host: string, url: string, skipsVerification = false): ProxyRoute {
  return withRules(plain(host, "nas"), { upstream: { url, skipsVerification } });
}

test("a name is followed when it changes, and keeps its address while it cannot be resolved", async (t) => {
  const old = await Task.start(t, "old");
  const next = await Task.start(t, "next", { address: ownLoopbackAddress(), port: old.port });
  let address: string | undefined;
  const resolve = async (): Promise<string[]> => (address ? [address] : Promise.reject(new Error("ENOTFOUND")));
  const routes = [
    upstream("a.test", `http://nas.test:${old.port}`),
    upstream("b.test", `http://${old.address}:${old.port}`),
  ];
  const proxy = await RunningHaproxy.start(t, { routes }, { resolve, sweepSeconds: 0 });
  const workerId = await proxy.workerId();
  const problem = "cannot resolve nas.test (ENOTFOUND); correct the name, or give an IPv4 address";
  t.deepEqual(proxy.control.refusals, [problem]);
  t.like(await send(proxy, "http://a.test"), {
    status: 503,
    body: "503 The machine behind this route cannot be reached\n",
  });
  t.true(seenIn(await send(proxy, "http://b.test")).headers.includes("host: b.test"));
  for (const machine of [old, next]) {
    address = machine.address;
    await until(`${machine.taskId} answers`, async () => {
      await proxy.control.maintain();
      return (await answerer(proxy, "http://a.test")) === machine.taskId;
    });
    t.deepEqual(proxy.control.refusals, []);
  }
  address = undefined;
  proxy.adopt();
  await proxy.apply({ routes });
  t.deepEqual([await answerer(proxy, "http://a.test"), proxy.control.refusals], ["next", [problem]]);
  t.is(await proxy.workerId(), workerId);

  await proxy.apply({ routes: [upstream("a.test", `http://127.0.0.1:${proxy.ports.http}`)] });
  t.like(await send(proxy, "http://a.test"), {
    status: 508,
    body: "508 The upstream of this route leads back to it\n",
  });
  await t.throwsAsync(resolveOnHost("localhost"), { message: /loopback/ });
});

test("a machine's certificate must be for its name and from a root of the host, unless the check is off", async (t) => {
  const identity = (commonName: string) => selfSignedCertificate({ commonName, dnsNames: [commonName] }, Date.now());
  const { certificatePem, keyPem } = identity("nas.test");
  const nas = await Task.start(t, "nas", undefined, certificatePem + keyPem);
  nas.handlers.set("/name", ({ socket }, response) => response.end(String(Reflect.get(socket, "servername"))));
  const roots = `${temporaryDirectory(t)}/roots.pem`;
  process.env.SSL_CERT_FILE = roots;
  writeFileSync(roots, identity("other.test").certificatePem);
  const routes = [
    upstream("right.test", `https://nas.test:${nas.port}`),
    upstream("wrong.test", `https://wrong.test:${nas.port}`),
    upstream("address.test", `https://${nas.address}:${nas.port}`),
    upstream("unchecked.test", `https://wrong.test:${nas.port}`, true),
  ];
  let addresses = [nas.address];
  const proxy = await RunningHaproxy.start(t, { routes }, { resolve: async () => addresses, sweepSeconds: 0 });
  const answers = () => Promise.all(routes.map(({ host }) => answerer(proxy, `http://${host}`)));
  const untilAnswer = (expected: string) =>
    until(`${expected} answers`, async () => {
      await proxy.control.maintain();
      return (await answerer(proxy, "http://right.test")) === expected;
    });
  t.deepEqual(await answers(), [503, 503, 503, "nas"]);
  t.regex((await send(proxy, "http://right.test")).body, /cannot be reached, or its certificate is not trusted\n$/);
  writeFileSync(roots, certificatePem);
  await untilAnswer("nas");
  t.deepEqual(await answers(), ["nas", 503, 503, "nas"]);
  t.is((await send(proxy, "http://right.test/name")).body, "nas.test");

  const moved = await Task.start(
    t,
    "moved",
    { address: ownLoopbackAddress(), port: nas.port },
    certificatePem + keyPem,
  );
  moved.handlers.set("/name", nas.handlers.get("/name")!);
  addresses = [moved.address];
  await untilAnswer("moved");
  t.deepEqual(await answers(), ["moved", 503, 503, "moved"], "a server that is added later is checked too");
  t.is((await send(proxy, "http://right.test/name")).body, "nas.test");
});

test("a machine without a name, and a task, are asked for the request's host by SNI", async (t) => {
  const { certificatePem, keyPem } = selfSignedCertificate({ commonName: "any", dnsNames: ["any"] }, Date.now());
  const nas = await Task.start(t, "nas", undefined, certificatePem + keyPem);
  nas.handlers.set("/", ({ socket, headers }, response) =>
    response.end(`${Reflect.get(socket, "servername")} ${headers.host}`),
  );
  const rules = { upstream: { url: `https://${nas.address}:${nas.port}`, skipsVerification: true } };
  const routes = [
    withRules(plain("*.a.test", "nas"), rules),
    withRules(plain("b.test", "nas"), { ...rules, requestHeaders: [{ name: "host", value: "nas.lan:5001" }] }),
    plain("task.test", "web"),
  ];
  const proxy = await RunningHaproxy.start(t, { routes });
  await proxy.apply({ routes, servers: { web: [nas] } });
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  t.teardown(() => agent.destroy());
  for (const [host, expected] of [
    ["one.a.test", "one.a.test one.a.test"],
    ["two.a.test", "two.a.test two.a.test"],
    ["One.a.test.:80", "one.a.test One.a.test.:80"],
    ["b.test", "nas.lan nas.lan:5001"],
    ["task.test", "task.test task.test"],
  ]) {
    t.is((await send(proxy, `http://${host}`, { agent })).body, expected!);
  }
});
