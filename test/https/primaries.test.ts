/** Tests that the HTTPS proxy and the IPv6 clients of a published port follow a service's primary. */
import { rmSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import type { Socket } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { connectTcp, openNamespace } from "../../netns/index.js";
import { PRIMARY_CHECK_LABEL } from "../../src/model/readiness/readiness-checks.js";
import { address6 } from "../agent/mesh/native-web.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { CLIENT, HttpsBed } from "./bed.js";
import type { Echo } from "./programs/backend.js";

const H1 = "host1";
const H2 = "host2";
const NAME = "shop.example.test";
const NEEDS = ["ipv6", "vxlan", "load-balancer", "packet-filter", "native-speed"] as const;

/** Sends a request, and leaves the connection open. @returns the answering host, or the error */
function request(socket: Socket): Promise<string> {
  return new Promise((resolve) => {
    if (socket.destroyed) return resolve("closed");
    const options = { createConnection: () => socket, headers: { connection: "keep-alive" } };
    get(options, (response) => resolve(json(response).then((echo) => (echo as Echo).node))).on("error", ({ message }) =>
      resolve(message),
    );
  });
}

kernelTest("the proxy and IPv6 clients, relayed or native, reach only the primary", { needs: NEEDS }, async (t) => {
  t.timeout(600_000);
  const bed = await HttpsBed.start({ tag: `hp${process.pid % 10_000}`, hosts: [H1, H2] });
  const { cluster } = bed;
  const sockets: Socket[] = [];
  t.teardown(async () => {
    for (const socket of sockets) socket.destroy();
    if (!t.passed) t.log(cluster.logs());
    await bed.remove();
  });
  for (const name of [H1, H2, CLIENT]) {
    cluster.run(name, ["ip", "address", "add", `${address6(cluster.host(name))}/64`, "dev", "eth0", "nodad"]);
  }
  const file = (host: string) => join(cluster.directory, `${host}.primary`);
  const connect = (entry: string) => {
    using namespace = openNamespace(cluster.host(CLIENT).namespace);
    sockets.push(connectTcp(namespace, { address: address6(cluster.host(entry)), port: 8080 }).on("error", () => {}));
    return sockets.at(-1)!;
  };
  const untilOnly = (primary: string) =>
    cluster.until(`all requests go to ${primary}`, async () => {
      const answers = [H1, H1, H2, H2].flatMap((entry) => [
        request(connect(entry)),
        bed.echo(entry, NAME).then(({ node }) => node, String),
      ]);
      return (await Promise.all(answers)).every((node) => node === primary);
    });

  await bed.enable();
  await bed.point(NAME);
  const check = [`=test -e ${file("$NODE")}`, ".interval=200ms"].flatMap((one) => ["--env", PRIMARY_CHECK_LABEL + one]);
  await bed.createService("shop", { host: NAME }, [
    "--mode",
    "global",
    "--publish",
    "8080:8000",
    "--env",
    "ADDRESS=::",
    ...check,
  ]);
  await bed.untilServed(NAME, { holds: ({ status }) => status === 503 });
  writeFileSync(file(H1), "");
  for (const [old, next] of [
    [H1, H2],
    [H2, H1],
  ] as const) {
    if (old === H2) await bed.tsctl("service", "update", "--label-add", "tswarm.ports.ipv6=native", "shop");
    await untilOnly(old);
    const held = [connect(H1), connect(H2)];
    t.deepEqual(await Promise.all(held.map(request)), [old, old]);
    rmSync(file(old));
    writeFileSync(file(next), "");
    await untilOnly(next);
    await cluster.until("the old connections have ended", async () =>
      (await Promise.all(held.map(request))).every((outcome) => outcome !== old),
    );
    t.true(held.every(({ destroyed }) => destroyed));
  }
});
