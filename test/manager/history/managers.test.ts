/** The history as clients read it from several managers. */
import { Metadata, status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { ConfigSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { WatchRequest, WatchService } from "../../../src/api/generated/docker/swarmkit/v1/watch.js";
import { ClientCertificatesService } from "../../../src/api/generated/tswarm/v1/client.js";
import {
  type HistoryEvent,
  HistoryEventsRequest,
  HistoryService,
} from "../../../src/api/generated/tswarm/v1/history.js";
import { NetworkKeysService } from "../../../src/api/generated/tswarm/v1/keys.js";
import { parseSocketAddress } from "../../../src/cli/socket-address.js";
import { localUser } from "../../../src/client/local-user.js";
import { type ConnectionOptions, openConnection } from "../../../src/client/open-connection.js";
import { CallBatcher } from "../../../src/client/rpc/call-batches.js";
import { NEW_PAGES } from "../../../src/manager/features/monitoring/history/compactor.js";
import { CHANGES } from "../../../src/manager/features/monitoring/history/lanes.js";
import { authorText, encodeAuthor } from "../../../src/model/history/author.js";
import { withAuthor } from "../../../src/operations/author.js";
import type { Connection } from "../../../src/operations/connection.js";
import { FORWARDED } from "../../../src/rpc/proxy/forwarded-metadata.js";
import { makeCsr } from "../../../src/security/pki/csr.js";
import { FakeAgent } from "../fake-agent.js";
import { ManagerGroup, type ManagerHost, WITHOUT_HEARTBEATS } from "../manager-group.js";
import { processService } from "../test-cluster.js";

const TIMEOUT_MS = 240_000;

function connect(t: ExecutionContext, host: ManagerHost, options: Partial<ConnectionOptions> = {}): Connection {
  const address = options.tls ? `tcp://${host.address}` : `unix://${host.socket}`;
  const connection = openConnection(parseSocketAddress(address, "manager"), { timeoutMs: TIMEOUT_MS, ...options });
  t.teardown(() => connection.close());
  return connection;
}

async function issueCertificate(host: ManagerHost, name: string, readOnly: boolean) {
  const { csrPem, keyPem: key } = makeCsr();
  const request = { name, csr: Buffer.from(csrPem), readOnly, expiry: undefined };
  const { certificate, roots } = await host.call(ClientCertificatesService.issue, request);
  const isKnown = () => `tswarm.client.${name}` in host.cluster!.spec!.annotations!.labels;
  return { isKnown, tls: { key, certificate: certificate.toString(), roots: roots.toString() } };
}

/** Starts three managers whose nodes have the names host1 to host3. */
async function namedManagers(t: ExecutionContext): Promise<ManagerGroup> {
  const group = await ManagerGroup.start(t, 3, WITHOUT_HEARTBEATS);
  await group.followers();
  for (const { socket, nodeId, number } of group.hosts) {
    const agent = new FakeAgent(socket, nodeId, `host${number}`);
    group.agents.push(agent);
    await agent.start();
  }
  return group;
}

async function read(connection: Connection, request: Partial<HistoryEventsRequest> = {}): Promise<HistoryEvent[]> {
  const events: HistoryEvent[] = [];
  for await (const message of connection.stream(HistoryService.events, HistoryEventsRequest.fromPartial(request))) {
    events.push(...message.events);
  }
  return events;
}

const configNamed = (name: string) => ({
  spec: ConfigSpec.fromPartial({ annotations: { name }, data: Buffer.from("x") }),
});

test("the author of a change is its user or its certificate, through whichever manager", async (t) => {
  const group = await namedManagers(t);
  const [follower] = await group.followers();
  const leader = await group.leader();
  const expected: string[] = [];
  for (const host of [leader, follower!]) {
    const node = `host${host.number}`;
    const { tls, isKnown } = await issueCertificate(host, `ci${host.number}`, false);
    await group.until("the certificate is known", isKnown);
    const local = connect(t, host);
    const batched = connect(t, host, { batches: { includes: () => true, over: (one) => new CallBatcher(one) } });
    const callers: readonly (readonly [Connection, string])[] = [
      [local, `${localUser().name} on ${node}`],
      [withAuthor(local, { kind: "token", name: "ops" }), "token ops"],
      [withAuthor(batched, { kind: "user", name: "bob" }), `bob on ${node}`],
      [withAuthor(connect(t, host, { tls }), { kind: "user", name: "bob" }), `certificate ci${host.number}`],
    ];
    expected.push(`client certificate ci${host.number} was issued by a client on ${node}`);
    for (const [connection, author] of callers) {
      const name = `c${expected.length}`;
      await connection.call(ControlService.createConfig, configNamed(name));
      expected.push(`config ${name} created by ${author}`);
    }
    // The key under which managers pass an author on is not for clients.
    const metadata = new Metadata();
    metadata.set(FORWARDED.nodeId, encodeAuthor({ kind: "user", name: "bob" }));
    await host.call(NetworkKeysService.rotate, {}, metadata);
    expected.push(`network keys rotated by a client on ${node}`);
  }
  const events = (await read(connect(t, await group.leader()))).filter(({ author }) => author);
  t.deepEqual(
    events.map(({ message, author }) => `${message} by ${authorText(author)}`),
    expected,
  );
});

test("events and revisions outlive the leader and a restart, and every manager logs each event once", async (t) => {
  const group = await namedManagers(t);
  const first = await group.leader();
  const alice = { author: { kind: "user", name: "alice" } };
  const { service } = await connect(t, first, alice).call(ControlService.createService, {
    spec: processService("web", 0),
  });
  const serviceId = service!.id;
  const line = `event: service web created (by alice on host${first.number})`;
  await group.until("all have logged it", () => group.hosts.every(({ logged }) => logged.includes(line)));
  await first.stop();
  const [follower] = await group.followers();
  const second = await group.leader();
  const connection = connect(t, follower!, alice);
  const versionNow = () => follower!.manager.store.view((one) => one.get("service", serviceId))?.meta?.version;
  const spec = processService("web", 0, { annotations: { name: "web", labels: { tier: "front" } } });
  await connection.call(ControlService.updateService, { serviceId, serviceVersion: versionNow(), spec, rollback: 0 });
  const rollBack = (revision: number) =>
    connection.call(HistoryService.rollBack, { serviceId, serviceVersion: versionNow(), revision });
  await t.throwsAsync(rollBack(7), { message: "service web has no revision 7; its history has 1 to 2" });
  await rollBack(1);
  const unreachable = `raft: lost the connection to manager host${first.number} at ${first.address}`;
  await group.until("a host is named", () => second.logged.some((one) => one.startsWith(unreachable)));

  for (const host of group.running) await host.stop();
  await Promise.all(group.hosts.map((host) => host.start()));
  const { store } = (await group.leader()).manager;
  const { version } = store;
  await group.until("all have caught up", () => group.hosts.every(({ manager }) => manager.store.version >= version));
  for (const host of group.hosts) {
    const again = connect(t, host);
    const own = (await read(again, { serviceId })).filter(({ author }) => author?.name === "alice");
    t.deepEqual(
      own.map(({ message }) => message),
      ["service web created", "service web updated: label tier", "service web rolled back to revision 1: label tier"],
    );
    const elections = (await read(again, { nodeId: second.nodeId, since: own[0]!.time, until: own[1]!.time })).filter(
      ({ attributes }) => attributes["leader.new"] === "true",
    );
    t.regex(elections.at(-1)!.message, new RegExp(`^node host${second.number} was elected leader`));
    const { revisions } = await again.call(HistoryService.listRevisions, { serviceId });
    t.deepEqual(
      revisions.map(({ number, author, note }) => [number, author?.name, note]),
      [
        [1, "alice", ""],
        [2, "alice", ""],
        [3, "alice", "rollback to revision 1"],
      ],
    );
    t.is(host.logged.filter((one) => one === line).length, 1);
  }
});

test("a read-only client follows the events through a compaction, and sees no records in a watch", async (t) => {
  const group = await ManagerGroup.start(t, 1);
  const host = await group.leader();
  const reader = connect(t, host, await issueCertificate(host, "viewer", true));
  const end = new AbortController();
  t.teardown(() => end.abort());
  const request = HistoryEventsRequest.fromPartial({ follow: true, last: 1 });
  const stream = reader.stream(HistoryService.events, request, end.signal)[Symbol.asyncIterator]();
  const { value: kept } = await stream.next();
  t.like(kept, { caughtUp: true, keptSince: undefined, events: [{ message: "client certificate viewer was issued" }] });
  const entries = ["resource", "service"].map((kind) => ({ kind, action: 7 }));
  const watch = reader
    .stream(WatchService.watch, WatchRequest.fromPartial({ entries }), end.signal)
    [Symbol.asyncIterator]();
  await watch.next();

  const names = Array.from({ length: NEW_PAGES + 10 }, (_, at) => `c${at}`);
  for (const name of names) await host.call(ControlService.createConfig, configNamed(name));
  await group.until(
    "pages are joined",
    () => host.manager.store.view((one) => CHANGES.pages.all(one)).length < NEW_PAGES,
  );
  const { service } = await host.call(ControlService.createService, { spec: processService("web", 0) });
  const followed: HistoryEvent[] = [];
  while (followed.length <= names.length) followed.push(...(await stream.next()).value.events);
  t.deepEqual(
    followed.map(({ attributes }) => attributes.name),
    [...names, "web"],
  );
  t.deepEqual(await read(reader, { afterSequence: kept.events[0].sequence }), followed);
  t.like((await watch.next()).value.events, [{ object: { Object: { $case: "service" } } }]);

  const serviceId = service!.id;
  t.is((await reader.call(HistoryService.listRevisions, { serviceId })).revisions.length, 1);
  const rollBack = reader.call(HistoryService.rollBack, {
    serviceId,
    serviceVersion: service!.meta?.version,
    revision: 1,
  });
  await t.throwsAsync(rollBack, { code: status.PERMISSION_DENIED });
  await t.throwsAsync(reader.call(HistoryService.listRevisions, { serviceId: "none" }), { code: status.NOT_FOUND });
  // A stream that is to follow ends when its time is over.
  t.deepEqual(await read(reader, { follow: true, until: { seconds: 1, nanos: 0 } }), []);
});
