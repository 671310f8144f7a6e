/** Takes routes from their labels to their responses on two nodes: ports, headers, redirects, machines outside, and source-hash. Needs root. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import test, { type ExecutionContext } from "ava";
import { untilSeen } from "../../scripts/fabric/poll.js";
import { selfSignedCertificate } from "../../src/security/pki/self-signed.js";
import { CLIENT } from "./bed.js";
import { useHttpsBed } from "./use-bed.js";

const bed = useHttpsBed(test, "hu", { hosts: ["host1", "host2"] });
const { certificatePem, keyPem } = selfSignedCertificate({ commonName: "any", dnsNames: ["any"] }, Date.now());
/** Answers with its name, the port and the path. Port 8443 has HTTPS. */
const SERVER = `
  const answer = ({ socket, url }, response) => response.end([process.argv[1] ?? process.env.NODE, socket.localPort, url].join(" "));
  for (const port of [8000, 9000]) require("http").createServer(answer).listen(port, "0.0.0.0");
  require("https").createServer(${JSON.stringify({ cert: certificatePem, key: keyPem })}, answer).listen(8443, "0.0.0.0");
  process.once("SIGTERM", () => process.exit(0));`;
const COMMAND = [process.execPath, "-e", SERVER];

test.serial.before(() => bed().enable());

/** Waits until each node gives a matching answer, with its status and location behind the body. */
async function untilAnswer(url: string, expected: RegExp, format = " %{http_code} %{redirect_url}"): Promise<void> {
  for (const node of bed().nodes) {
    const ask = () => bed().curl(...bed().via(node), "--write-out", format, url);
    await untilSeen(`${node} answers ${url}`, ask, (answer) => expected.test(answer.trim()), bed().cluster.polling);
  }
}

function serveOn(t: ExecutionContext, host: string): void {
  const { cluster } = bed();
  const [program, ...args] = cluster.engines.command(cluster.host(host), [...COMMAND, `machine-${host}`]);
  const child = spawn(program!, args, { stdio: "ignore" });
  const exited = once(child, "exit");
  t.teardown(async () => void (child.kill() && (await exited)));
}

test.serial("one service has routes to three ports, a redirect and response headers", async (t) => {
  await Promise.all(["shop.example.test", "www.example.test"].map((name) => bed().point(name)));
  const labels = {
    host: "shop.example.test",
    hsts: "1d",
    "header.X-Frame-Options": "DENY",
    "routes.api.path": "/api",
    "routes.api.port": "9000",
    "routes.api.strip-prefix": "true",
    "routes.tls.path": "/tls",
    "routes.tls.port": "8443",
    "routes.tls.protocol": "https",
    "routes.www.host": "www.example.test",
    "routes.www.redirect": "https://shop.example.test",
  };
  await bed().createService("shop", labels, [], COMMAND);
  await untilAnswer("https://shop.example.test/cart", /^host\d 8000 \/cart 200$/);
  await untilAnswer("https://shop.example.test/api/items?all", /^host\d 9000 \/items\?all 200$/);
  await untilAnswer("https://shop.example.test/tls", /^host\d 8443 \/tls 200$/);
  await untilAnswer("https://www.example.test/cart?item=1", /^308 https:\/\/shop.example.test\/cart\?item=1$/);
  const format = " %header{x-frame-options} %header{strict-transport-security}";
  await untilAnswer("https://www.example.test/", /^DENY max-age=86400$/, format);

  const tasks = () => bed().tsctl("service", "ps", "--quiet", "shop");
  const before = await tasks();
  await bed().setLabel("shop", "header.X-Frame-Options", "SAMEORIGIN");
  await untilAnswer("https://shop.example.test/api", / SAMEORIGIN max-age=86400$/, format);
  t.is(await tasks(), before, "a change of rules replaces no task");
});

test.serial("a route leads to another machine or to a node itself, and a failure has a cause", async (t) => {
  for (const host of [CLIENT, "host1"]) serveOn(t, host);
  await bed().point("nas.example.test", [CLIENT]);
  const upstreams = {
    named: "http://nas.example.test:9000",
    node: `http://${bed().cluster.host("host1").address}:8000`,
    checked: "https://nas.example.test:8443",
    unchecked: "https://nas.example.test:8443",
  };
  const labels = Object.entries(upstreams).flatMap(([name, url]) => [
    `routes.${name}.path=/${name}`,
    `routes.${name}.upstream=${url}`,
  ]);
  const main = [
    "host=out.test",
    "certificate=none",
    `upstream=${upstreams.node}`,
    "routes.unchecked.upstream-verify=false",
  ];
  await bed().tsctl(
    ...["service", "create", "--name", "out", "--replicas", "0"],
    ...[...main, ...labels].flatMap((label) => ["--label", `tswarm.http.${label}`]),
    ...["--", "/bin/true"],
  );
  await untilAnswer("http://out.test/named", /^machine-client 9000 \/named 200$/);
  await untilAnswer("http://out.test/node", /^machine-host1 8000 \/node 200$/);
  await untilAnswer("http://out.test/unchecked", /^machine-client 8443 \/unchecked 200$/);
  await untilAnswer("http://out.test/checked", /its certificate is not trusted\n 503$/);

  await bed().setLabel("out", "routes.named.upstream", "http://missing.example.test");
  await untilAnswer("http://out.test/named", /cannot be reached\n 503$/);
  await bed().cluster.until("the proxies name the problem", async () =>
    (await bed().status()).proxies.every(({ problem }) => problem.startsWith("cannot resolve missing.example.test")),
  );
  await bed().point("missing.example.test", [CLIENT]);
  await bed().cluster.until("the problem has gone", async () =>
    (await bed().status()).proxies.every(({ problem }) => !problem),
  );
  t.deepEqual(new Set((await bed().status()).proxies.map(({ problem }) => problem)), new Set([""]));
});

test.serial("with source-hash a client stays with one task on all nodes", async (t) => {
  const flags = ["--replicas", "2"];
  const command = [
    process.execPath,
    "-e",
    'require("http").createServer((_, r) => r.end(process.env.SLOT + "\\n")).listen(8000)',
  ];
  await bed().createService(
    "chat",
    { host: "chat.test", certificate: "none" },
    [...flags, "--env", "SLOT={{.Task.Slot}}", "--stop-grace-period", "0s"],
    command,
  );
  const slots = async (): Promise<string[]> => {
    const replies = await Promise.all(
      bed().nodes.map((node) => bed().curl(...bed().via(node), "http://chat.test/?[1-20]")),
    );
    return [...new Set(replies.join("").trim().split("\n"))].sort();
  };
  await bed().cluster.until("both tasks get requests", async () => (await slots()).join() === "1,2");
  await bed().tsctl("service", "update", "--load-balancer-algorithm", "source-hash", "chat");
  await bed().cluster.until("one task gets all requests", async () => /^[12]$/.test((await slots()).join()));
  t.is((await slots()).length, 1);
});
