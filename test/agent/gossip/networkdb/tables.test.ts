/** The codec of NetworkDB, and the mapping between its entries and rows. */
import test from "ava";
import * as fc from "fast-check";
import {
  type BulkSync,
  type Change,
  decodeMessage,
  encodeMessage,
  type TableChange,
} from "../../../../src/agent/gossip/networkdb/messages.js";
import { entriesOf, rowsOf } from "../../../../src/agent/gossip/networkdb/tables.js";
import { EndpointRecord } from "../../../../src/api/generated/docker/libnetwork/libnetwork.js";
import { TableEvent_Type } from "../../../../src/api/generated/docker/libnetwork/networkdb.js";
import { Task } from "../../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { EndpointState, ServiceResolution } from "../../../../src/api/generated/tswarm/v1/link.js";
import { serviceRowOfTask } from "../../../../src/model/network/service-row.js";
import { rotatedRow } from "../../../../src/model/readiness/rotation.js";
import { forAll } from "../../../for-all.js";
import { CAPTURED, capturedMessage, layersOf } from "./captured.js";
import { changesOf, NETWORK, taskRow, WEB } from "./rows.js";

const { ENDPOINT_CONNECTED, ENDPOINT_ACTIVE, ENDPOINT_DRAINING } = EndpointState;
const DOCKER = "0123456789ab";

test("Docker's messages are read as another decoder reads them", (t) => {
  let count = 0;
  for (const { name, payloads, decoded } of CAPTURED) {
    const changes = payloads.map((one) => decodeMessage(one)!).flatMap((one) => ("changes" in one ? one.changes : []));
    for (const kind of ["node", "network", "table"]) {
      const expected = layersOf(decoded, `${kind.toUpperCase()}_EVENT`);
      const found = changes.filter((change) => change.kind === kind);
      count += found.length;
      t.deepEqual(
        found.map((one) => [one.lTime, one.nodeName, "key" in one ? one.key : undefined]),
        expected.map((one) => [one.l_time, one.node_name, one.key]),
        name,
      );
    }
  }
  t.true(count > 50);
});

test("Docker's bulk syncs and user states are written again byte for byte", (t) => {
  for (const payload of CAPTURED.flatMap(({ payloads }) => payloads)) {
    const message = decodeMessage(payload)!;
    if (message.kind !== "changes") t.deepEqual(Buffer.from(encodeMessage(message)), Buffer.from(payload));
  }
});

test("any changes survive encoding, and damaged bytes never throw", async (t) => {
  const common = { type: fc.constantFrom(1, 2), lTime: fc.maxSafeNat(), nodeName: fc.string() };
  const value = fc.uint8Array().map((bytes) => Buffer.from(bytes));
  const entry = { networkId: fc.string(), tableName: fc.string(), key: fc.string(), value, residualReapTime: fc.nat() };
  const change = fc.oneof(
    fc.record({ kind: fc.constant("node"), ...common }),
    fc.record({ kind: fc.constant("network"), ...common, networkId: fc.string() }),
    fc.record({ kind: fc.constant("table"), ...common, ...entry }),
  );
  await forAll(t, [fc.array(change.map((one) => ({ ...one }) as Change))], (changes) =>
    t.deepEqual(decodeMessage(encodeMessage({ kind: "changes", changes })), { kind: "changes", changes }),
  );
  const payloads = fc.constantFrom(...CAPTURED.flatMap((one) => one.payloads));
  await forAll(t, [payloads, fc.nat(), fc.nat(255)], { numRuns: 300 }, (payload, at, byte) => {
    const message = decodeMessage(Buffer.from(payload).fill(byte, at % payload.length, (at % payload.length) + 1));
    const changes = message && "changes" in message ? message.changes : [];
    t.notThrows(() => rowsOf(changes.filter((one) => one.kind === "table")));
  });
});

test("the two entries of one of Docker's tasks become one row, and are written again byte for byte", (t) => {
  const entries = (capturedMessage("bulk sync with tombstones") as BulkSync).changes.filter(
    (one): one is TableChange => one.kind === "table" && one.key.startsWith("2346607be88a"),
  );
  const [row, ...others] = rowsOf(entries);
  t.deepEqual(others, []);
  t.like(row, {
    endpoint: {
      nodeId: "afd1caabace7",
      isDocker: true,
      state: ENDPOINT_ACTIVE,
      taskId: "qbpjwcsa096u05bgo4v9ok5sb",
      address: "10.0.0.11",
      mac: "02:42:0a:00:00:0b",
      tunnelAddress: "10.88.0.14",
      taskAliases: ["ed8b8e4552a4", "web-h4"],
    },
    service: {
      name: "shop_web",
      virtualAddress: "10.0.0.6",
      ports: [{ protocol: "tcp", targetPort: 80, publishedPort: 8080, name: "" }],
    },
  });
  const written = entriesOf("me", { ...NETWORK, subnet: "10.0.0.0/24" }, [row!]);
  for (const { tableName, value } of entries)
    t.deepEqual(written.find((one) => one.tableName === tableName)?.value, value);
});

for (const [name, more, expected] of [
  ["a starting task", { state: ENDPOINT_CONNECTED }, ["overlay_peer_table CREATE"]],
  ["an active task", {}, ["overlay_peer_table CREATE", "endpoint_table CREATE"]],
  ["a draining task", { state: ENDPOINT_DRAINING }, ["overlay_peer_table CREATE", "endpoint_table UPDATE"]],
  ["a standalone container", { serviceId: "" }, ["overlay_peer_table CREATE", "endpoint_table CREATE"]],
  ["a draining standalone container", { serviceId: "", state: ENDPOINT_DRAINING }, ["overlay_peer_table CREATE"]],
] as const) {
  test(`Docker's entries for ${name}`, (t) => {
    const changes = changesOf(DOCKER, [taskRow("me", 5, more)]);
    t.deepEqual(
      changes.map(({ tableName, type }) => `${tableName} ${TableEvent_Type[type]}`),
      [...expected],
    );
    for (const { key } of changes) t.regex(key, /^[0-9a-f]{64}$/);
  });
}

test("an entry keeps its key when it is disabled, and gets another when anything else changes", (t) => {
  const entry = (more = {}) => changesOf(DOCKER, [taskRow("me", 5, more)])[1]!;
  const disabled = entry({ state: ENDPOINT_DRAINING, revision: 2 });
  t.is(disabled.key, entry().key);
  t.true(EndpointRecord.decode(disabled.value).serviceDisabled);
  t.not(entry({ taskAliases: ["other"] }).key, entry().key);
});

test("Docker has no backend for a task that gets no traffic but may return", (t) => {
  for (const hasPrimaryCheck of [false, true]) {
    const row = taskRow("me", 5);
    const endpoint = rotatedRow(row.endpoint, { readiness: "unhealthy", term: 0, hasPrimaryCheck });
    t.deepEqual(
      changesOf(DOCKER, [{ ...row, endpoint }]).map(({ tableName }) => tableName),
      ["overlay_peer_table"],
    );
  }
});

test("Docker learns nothing of a WireGuard network", (t) => {
  const entries = entriesOf("me", { ...NETWORK, encryption: "wireguard" }, [taskRow("me", 5)]);
  t.deepEqual(
    entries.map(({ tableName }) => tableName),
    ["tswarm_row_table"],
  );
});

test("our table carries whole rows, but only those of its owner and its network", (t) => {
  const own = taskRow("a", 5, { address6: "fd00::5", networkKey: 7 });
  const foreign = [taskRow("b", 6), taskRow("a", 7, { networkId: "other" }), taskRow("a", 8, { isDocker: true })];
  t.deepEqual(rowsOf(changesOf("a", [own, ...foreign])), [own]);
});

test("a task knows the row of its service", (t) => {
  const task = Task.create({
    serviceId: "web-id",
    serviceAnnotations: { name: "web" },
    networks: [{ network: { id: "net", spec: { ingress: true } }, aliases: ["site"] }, { network: { id: "back" } }],
    endpoint: {
      virtualIps: [{ networkId: "net", addr: "10.0.1.2/24" }],
      ports: [{ protocol: 1, targetPort: 80, publishedPort: 8080 }],
    },
  });
  t.like(WEB, serviceRowOfTask(task, "net")!);
  t.like(serviceRowOfTask(task, "back"), {
    resolution: ServiceResolution.SERVICE_DNSRR,
    virtualAddress: "",
    ports: [],
  });
  t.is(serviceRowOfTask(task, "other"), undefined);
});
