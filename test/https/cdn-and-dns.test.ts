/** Obtains certificates with real proxies: behind a CDN that redirects HTTP to HTTPS, and by DNS-01. Needs root. */
import { createServer } from "node:http";
import type { Socket } from "node:net";
import test from "ava";
import { connectTcp, listenTcp, openNamespace } from "../../netns/index.js";
import { CLIENT } from "./bed.js";
import { useHttpsBed } from "./use-bed.js";

const NODE = "host1";
const bed = useHttpsBed(test, "hd", { hosts: [NODE], validitySeconds: 45 });

test.serial(
  "behind a CDN that redirects to HTTPS, a restricted host gets its first certificate and the next",
  async (t) => {
    const name = "cdn.example.test";
    const { namespace: cdn, address } = bed().cluster.host(CLIENT);
    const redirecting = createServer(({ url }, response) =>
      response.writeHead(301, { location: `https://${name}${url}` }).end(),
    );
    const pass = (socket: Socket) => {
      using namespace = openNamespace(cdn);
      const onward = connectTcp(namespace, { address: bed().cluster.host(NODE).address, port: 443 });
      for (const [from, to] of [
        [socket, onward],
        [onward, socket],
      ] as const)
        from.on("error", () => to.destroy()).pipe(to);
    };
    using namespace = openNamespace(cdn);
    for (const [port, accept] of [
      [80, (socket: Socket) => redirecting.emit("connection", socket)],
      [443, pass],
    ] as const) {
      const listener = await listenTcp(namespace, { address, port }, accept);
      t.teardown(() => void listener.close());
    }
    await bed().enable();
    await bed().point(name, [CLIENT]);
    await bed().createService("cdn", { host: name, allow: "192.0.2.1" });
    const [first] = await bed().untilServed(name, { holds: () => true });
    await bed().untilServed(name, {
      holds: ({ certificate }) => certificate.serialNumber !== first!.certificate.serialNumber,
    });
    t.notRegex(
      await bed().tsctl("events", "--since", "1h", "--until", "0s", "--filter", "type=certificate"),
      /not obtained/,
    );
    await bed().tsctl("service", "rm", "cdn");
  },
);

test.serial("names without an address are served under one wildcard certificate", async (t) => {
  await t.throwsAsync(bed().createService("any", { host: "*.apps.example.test" }), {
    message: /needs DNS-01.*--dns-domain/s,
  });
  await bed().enable(...(await bed().dnsFlags("apps.example.test")));
  await bed().createService("wiki", { host: "wiki.apps.example.test" });
  await bed().createService("any", { host: "*.apps.example.test" });
  for (const service of ["wiki", "any"]) {
    const [answer] = await bed().untilServed(`${service}.apps.example.test`);
    t.is(answer!.certificate.subjectAltName, "DNS:*.apps.example.test");
    t.like(JSON.parse(answer!.body), { service });
  }
  await bed().cluster.until("no TXT record is left", () => bed().texts.length === 0);
});
