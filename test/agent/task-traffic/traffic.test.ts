/** Reads real connections between two namespaces, in both families. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, readFileSync } from "node:fs";
import test, { type ExecutionContext } from "ava";
import { NftablesLoadBalancer } from "../../../ipvs/nftables/driver.js";
import { listen } from "../../../native-bindings/libc.js";
import { boundDescriptor } from "../../../netns/sockets.js";
import { until, untilSeen } from "../../../scripts/fabric/poll.js";
import { FAMILY_FIXTURES, type FamilyFixture } from "../../ipvs/compliance/family-fixture.js";
import type { TestHost } from "../../ipvs/compliance/test-network.js";
import { flowsOf, TrafficBed } from "./bed.js";

const PUBLISHED = [{ protocol: "tcp", publishedPort: 8080, targetPort: 80 }] as const;

function nft(host: TestHost, rules: string): void {
  host.inside(() => execFileSync("/usr/sbin/nft", ["-f", "-"], { input: rules }));
}

/** web has a virtual IP for db, and one without backends. db publishes a port, and its firewall guards two others. */
function cluster(t: ExecutionContext, fixture: FamilyFixture): TrafficBed {
  const bed = new TrafficBed(t, fixture, PUBLISHED);
  const empty = { id: "empty", mark: 301, virtual: { address: fixture.OTHER_VIP, sourceAddress: fixture.CLIENT } };
  const services = [
    fixture.service([bed.db.address], { published: [] }),
    fixture.service([], { ...empty, published: [] }),
  ];
  bed.web.inside(() => new NftablesLoadBalancer({ balancesIpv6: true }).apply(services));
  nft(
    bed.db,
    `table inet test {
      chain translate { type nat hook prerouting priority dstnat; tcp dport 8080 redirect to 80; }
      chain guard { type filter hook prerouting priority raw; tcp dport 81 drop; }
      chain refuse { type filter hook input priority filter; tcp dport 82 reject with icmpx admin-prohibited; }
    }`,
  );
  return bed;
}

/** Counts those that are bound to all protocols, and so receive packets. */
function packetSockets(host: TestHost): number {
  return host.inside(() => readFileSync("/proc/thread-self/net/packet", "utf8")).match(/ 0003 /g)?.length ?? 0;
}

for (const fixture of Object.values(FAMILY_FIXTURES)) {
  const { title, VIP, OTHER_VIP, CLIENT, STRANGER } = fixture;
  const [ANY, LOOPBACK] = fixture.family === "ip" ? ["0.0.0.0", "127.0.0.1"] : ["::", "::1"];

  test(`${title}a sample has listeners and connections as the programs see them, at once if nothing has failed`, async (t) => {
    const bed = cluster(t, fixture);
    bed.web.route(fixture.family === "ip" ? "0.0.0.0/0" : "::/0", STRANGER);
    await bed.listen(bed.db, ANY, 80);
    await bed.listen(bed.db, LOOPBACK, 90);
    await bed.listen(bed.db, "127.0.0.11", 61_053);
    await bed.call(bed.db, "127.0.0.11", 61_053);
    await bed.call(bed.web, VIP, 8080);
    await once((await bed.call(bed.web, VIP, 8080)).end(), "close");
    const [server, client] = [await bed.udp(bed.db, 53), await bed.udp(bed.web)];
    client.send("?", 53, VIP);
    await once(server, "message");

    const [web, db, sidecar, unknown] = await bed.sample(["web", "db", "sidecar", "unknown"], 5000);
    const listener = { protocol: "tcp", isIpv6Only: false, queued: 0, backlog: 511, drops: 0 };
    const isIpv6Only = fixture.family === "ip6";
    t.deepEqual(
      db!.listeners.map((one) => ({ ...one, isIpv6Only: one.address === ANY && one.isIpv6Only })),
      [
        { ...listener, protocol: "udp", address: bed.db.address, port: 53, backlog: 0 },
        { ...listener, address: ANY, port: 80, isIpv6Only },
        { ...listener, address: LOOPBACK, port: 90 },
      ],
    );
    t.deepEqual(flowsOf(web!), { [`to ${VIP} 8080/tcp`]: { open: 1, closed: 1 }, [`to ${VIP} 53/udp`]: { open: 1 } });
    t.deepEqual(flowsOf(db!), {
      [`from ${CLIENT} 80/tcp`]: { open: 1, closed: 1 },
      [`from ${CLIENT} 53/udp`]: { open: 1 },
    });
    t.like(web, { listeners: [], listenedMs: 0, gateways: [STRANGER], totals: { opened: 2, accepted: 0 } });
    t.like(db, { totals: { accepted: 3 }, recent: { accepted: 0 } });
    t.true(web!.addresses.includes(CLIENT));
    t.deepEqual(sidecar, { ...web!, taskId: "sidecar" });
    t.like(unknown, { taskId: "unknown", error: "it is not on this node" });
  });

  test(`${title}a sample has the failures that leave no socket`, async (t) => {
    const bed = cluster(t, fixture);
    await bed.listen(bed.db, ANY, 80, (socket) => socket.on("data", () => socket.resetAndDestroy()));
    const older = await bed.call(bed.web, VIP, 8080);
    const check = await bed.call(bed.web, VIP, 8080);
    const datagrams = await bed.udp(bed.web);
    await bed.call(bed.web, VIP, 5432);

    const sampled = bed.sample(["web", "db"], 4000);
    await until("both sandboxes listen", () => packetSockets(bed.web) + packetSockets(bed.db) === 2);
    older.write("crash");
    check.resetAndDestroy();
    datagrams.send("?", 53, VIP);
    const calls = [
      [VIP, 5432],
      [VIP, 5432],
      [bed.db.address, 5432],
      [OTHER_VIP, 80],
      [LOOPBACK, 5432],
      [VIP, 82],
    ] as const;
    for (const [address, port] of calls) bed.dial(bed.web, address, port);
    const [web, db] = await sampled;
    const failures = (flows: ReturnType<typeof flowsOf>) =>
      Object.entries(flows)
        .flatMap(([flow, { refused, reset, unreachable }]) => [
          ...(refused ? [`${flow}: ${refused} refused`] : []),
          ...(reset ? [`${flow}: ${reset} reset`] : []),
          // The kernel may send a SYN again after this error.
          ...(unreachable ? [`${flow}: unreachable`] : []),
        ])
        .sort();
    t.deepEqual(
      failures(flowsOf(web!)),
      [
        `to ${VIP} 5432/tcp: 2 refused`,
        `to ${bed.db.address} 5432/tcp: 1 refused`,
        `to ${OTHER_VIP} 80/tcp: 1 refused`,
        `to ${LOOPBACK} 5432/tcp: 1 refused`,
        `to ${VIP} 53/udp: 1 refused`,
        `to ${VIP} 8080/tcp: 1 reset`,
        `to ${VIP} 82/tcp: unreachable`,
      ].sort(),
    );
    t.deepEqual(failures(flowsOf(db!)), [
      `from ${CLIENT} 53/udp: 1 refused`,
      `from ${CLIENT} 5432/tcp: 3 refused`,
      `from ${CLIENT} 80/tcp: 1 reset`,
      `from ${CLIENT} 82/tcp: unreachable`,
    ]);
    t.true(web!.listenedMs >= 3900);
    t.true(web!.recent!.failedAttempts >= 5);
    t.is(web!.totals!.failedAttempts, web!.recent!.failedAttempts + 1);
    t.like(db!.recent, { sentResets: 4, resets: 2, refusedDatagrams: 1 });
    await until("nothing listens any more", () => packetSockets(bed.web) + packetSockets(bed.db) === 0);
  });

  test(`${title}a sample has unanswered and stalled connections, and full queues`, async (t) => {
    const bed = cluster(t, fixture);
    await bed.listen(bed.db, ANY, 83);
    const stalled = await bed.call(bed.web, VIP, 83);
    nft(bed.db, "add rule inet test guard tcp dport 83 drop");
    stalled.write("lost");
    bed.dial(bed.web, VIP, 81);
    const impatient = bed.dial(bed.web, VIP, 81);
    // Nothing accepts or reads from these two.
    const [tcp, udp] = (["tcp", "udp"] as const).map((protocol) =>
      bed.db.inside(() => boundDescriptor(protocol, { address: bed.db.address, port: 84 })),
    );
    t.teardown(() => [tcp, udp].forEach((fd) => void closeSync(fd!)));
    listen(tcp!, 1);
    for (let count = 0; count < 2; count++) await bed.call(bed.web, VIP, 84);
    impatient.destroy();
    bed.dial(bed.web, VIP, 84);
    const datagrams = await bed.udp(bed.web);
    const bufferBytes = Number(readFileSync("/proc/sys/net/core/rmem_default", "utf8"));
    for (let sent = 0; sent < bufferBytes; sent += 1000) datagrams.send(Buffer.alloc(1000), 84, VIP);

    const [web, db] = await untilSeen(
      "the retransmissions",
      () => bed.sample(["web", "db"]),
      ([web, db]) =>
        web!.flows.filter((one) => one.stalled + one.unanswered > 0).length === 3 &&
        web!.flows[0]!.unanswered === 2 &&
        db!.flows[0]!.unanswered > 0,
      { intervalMs: 500 },
    );
    t.deepEqual(flowsOf(web!), {
      [`to ${VIP} 81/tcp`]: { unanswered: 2 },
      [`to ${VIP} 83/tcp`]: { open: 1, stalled: 1 },
      [`to ${VIP} 84/tcp`]: { open: 2, unanswered: 1 },
      [`to ${VIP} 84/udp`]: { open: 1 },
    });
    t.deepEqual(flowsOf(db!)[`from ${CLIENT} 84/tcp`], { open: 2, unanswered: 1 });
    const [stream, datagram] = db!.listeners.filter(({ port }) => port === 84);
    t.like(stream, { protocol: "tcp", queued: 2, backlog: 1 });
    t.true(
      [stream!.drops, datagram!.drops, db!.totals!.overflows, db!.totals!.droppedDatagrams].every((count) => count > 0),
    );
  });

  test(`${title}following tells each connection's outcome once`, async (t) => {
    const bed = cluster(t, fixture);
    await bed.listen(bed.db, ANY, 80, (socket) => socket.on("data", () => socket.resetAndDestroy()));
    const { responses, lines, stop } = await bed.follow(["web", "sidecar", "db"]);
    t.deepEqual(responses, [{ events: [], omitted: 0 }]);
    const begunMs = Date.now();
    (await bed.call(bed.web, VIP, 8080)).write("crash");
    await bed.call(bed.web, VIP, 5432);
    await bed.call(bed.web, "127.0.0.11", 53);
    bed.dial(bed.web, VIP, 81);
    const expected = ["CONNECTED", "RESET", "REFUSED", "UNANSWERED"].flatMap((outcome, at) => [
      `web ${outcome} to ${VIP} ${[8080, 8080, 5432, 81][at]}/tcp`,
      `db ${outcome} from ${CLIENT} ${[80, 80, 5432, 81][at]}/tcp`,
    ]);
    await until("all events have come", () => lines().length >= expected.length);
    t.deepEqual(lines().sort(), expected.sort());
    t.true(responses.every(({ events }) => events.every(({ atMs }) => atMs >= begunMs - 1 && atMs <= Date.now())));
    await stop();
    await until("nothing listens any more", () => packetSockets(bed.web) + packetSockets(bed.db) === 0);
  });
}

test("following tells of names that no search domain has, and keeps up with lists and tasks", async (t) => {
  const bed = new TrafficBed(t, FAMILY_FIXTURES.ip);
  const { lines, replace } = await bed.follow(["sidecar", "later"]);
  const source = { taskId: "web", serviceId: "s1", search: ["corp.example"] };
  for (const key of ["wiki", "dbb.corp.example", "dbb", "db:5432"]) bed.names.missed(source, key, 0);
  bed.names.found(source, "wiki.corp.example");
  bed.names.missed({ ...source, taskId: "db" }, "unfollowed", 0);
  await until("the names have come", () => lines().length >= 2);
  t.deepEqual(lines(), ["sidecar NAME_NOT_FOUND dbb", "sidecar NAME_NOT_FOUND db:5432"]);
  bed.hosts.set("later", bed.db);
  bed.service.tasksChanged();
  await until("the new task is followed", () => packetSockets(bed.db) === 1);
  replace(["later"]);
  await until("the other is left alone", () => packetSockets(bed.web) === 0);
});

test("a flood is cut short, and hides no failure", async (t) => {
  const bed = new TrafficBed(t, FAMILY_FIXTURES.ip);
  await bed.listen(bed.web, "0.0.0.0", 80);
  for (let last = 1; last <= 210; last++) await bed.call(bed.web, `127.0.1.${last}`, 80);
  await bed.call(bed.web, "127.0.0.1", 81);
  const [web] = await bed.sample(["web"]);
  t.like(web, { omittedFlows: 11, flows: { 0: { isIncoming: true, open: 210 } } });
  t.is(web!.flows.length, 200);

  const { responses, lines } = await bed.follow(["web"]);
  for (let count = 0; count < 400; count++) bed.dial(bed.web, "127.0.0.1", 80);
  bed.dial(bed.web, "127.0.0.1", 81);
  await until(
    "all are counted",
    () => responses.reduce((sum, one) => sum + one.events.length + one.omitted, 0) === 401,
  );
  t.true(responses.every(({ events }) => events.length <= 101));
  t.true(lines().includes("web REFUSED to 127.0.0.1 81/tcp"));
});

test("calls beyond the limits are refused", async (t) => {
  const bed = new TrafficBed(t, FAMILY_FIXTURES.ip);
  await t.throwsAsync(bed.sample(Array(257).fill("web")), { message: /at most 256 tasks/ });
  await t.throwsAsync(bed.sample(["web"], 5001), { message: /at most 5000 ms/ });
  const [first] = await Promise.all([1, 2, 3, 4].map(() => bed.follow([])));
  await t.throwsAsync(bed.follow([]), { message: /4 commands already follow/ });
  await first!.stop();
  await t.notThrowsAsync(bed.follow([]));
});

test("a connection whose address and port the sandbox translates counts at the program's port", async (t) => {
  const { CLIENT, WEB } = FAMILY_FIXTURES.ip;
  const bed = new TrafficBed(t, FAMILY_FIXTURES.ip, PUBLISHED);
  const inner = "10.255.0.5";
  bed.db.inside(() => execFileSync("ip", ["address", "add", inner, "dev", "lo"]));
  nft(
    bed.db,
    `table ip test { chain in { type nat hook prerouting priority dstnat; tcp dport 8080 dnat to ${inner}:80; }; }`,
  );
  const server = await bed.listen(bed.db, inner, 80, (socket) => socket.on("data", () => socket.resetAndDestroy()));
  const older = await bed.call(bed.web, WEB[0]!, 8080);
  t.deepEqual(flowsOf((await bed.sample(["db"]))[0]!), { [`from ${CLIENT} 80/tcp`]: { open: 1 } });
  const { lines } = await bed.follow(["db"]);
  await bed.call(bed.web, WEB[0]!, 8080);
  older.write("crash");
  await once(older, "error");
  server.close();
  await bed.call(bed.web, WEB[0]!, 8080);
  await until("all three are reported", () => lines().length >= 3);
  t.deepEqual(
    lines().sort(),
    ["CONNECTED", "REFUSED", "RESET"].map((outcome) => `db ${outcome} from ${CLIENT} 80/tcp`),
  );
});
