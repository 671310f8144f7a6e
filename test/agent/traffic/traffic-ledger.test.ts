import test from "ava";
import { RowTable } from "../../../src/agent/network/rows/row-table.js";
import { TrafficLedger } from "../../../src/agent/traffic/traffic-ledger.js";
import { TRAFFIC_STEP_MS as STEP, TRAFFIC_STEPS } from "../../../src/model/network/traffic.js";
import { endpoint, serviceRow, update } from "../network/rows.js";

const PORT = { protocol: "tcp", targetPort: 80, publishedPort: 8080, name: "" };
const ALL = { serviceIds: [], history: true, flows: true };
const ROWS = new RowTable();
const NO_ROWS = new RowTable();
ROWS.apply(
  update({
    services: [serviceRow(), serviceRow({ networkId: "n2" }), serviceRow({ networkId: "ingress", ports: [PORT] })],
    endpoints: [endpoint({ id: "t1/n1", address: "10.0.1.4", address6: "fd00::4" })],
  }),
);

const seen = (serviceId: string, connections: number, address = "10.0.1.4") => ({
  serviceId,
  address,
  connections,
  requestBytes: 10 * connections,
  responseBytes: 100 * connections,
});

test("a service has one total for its published ports, and one for all its networks and address families", (t) => {
  const ledger = new TrafficLedger(0);
  ledger.add(
    [seen("s1/n1", 1), seen("s1/n1/6", 2), seen("s1/n2", 4), seen("s1/ingress", 8), seen("unknown/n1", 1)],
    ROWS,
  );
  t.deepEqual(ledger.counters(ROWS), [
    { serviceId: "s1", serviceName: "web", via: "virtual-ip", connections: 7, requestBytes: 70, responseBytes: 700 },
    {
      serviceId: "s1",
      serviceName: "web",
      via: "published-port",
      connections: 8,
      requestBytes: 80,
      responseBytes: 800,
    },
  ]);
});

test("the totals of a service without rows are hidden, and go on if it returns within an hour", (t) => {
  const ledger = new TrafficLedger(0);
  ledger.add([seen("s1/n1", 1)], ROWS);
  ledger.add([seen("s1/n1", 2)], NO_ROWS);
  ledger.endStep(3_000_000, NO_ROWS);
  t.deepEqual(ledger.counters(NO_ROWS), []);
  t.like(ledger.counters(ROWS), [{ connections: 3 }]);
  ledger.endStep(4_000_000, NO_ROWS);
  t.deepEqual(ledger.counters(ROWS), []);
});

test("the history has a rate for each step, also for a late one, and a fixed length", (t) => {
  const ledger = new TrafficLedger(0);
  const history = () => ledger.report(ALL, 10, ROWS).services[0]!.history!.connections;
  ledger.add([seen("s1/n1", 60)], ROWS);
  ledger.endStep(STEP, ROWS);
  ledger.endStep(2 * STEP, ROWS);
  ledger.add([seen("s1/n1", 60)], ROWS);
  ledger.endStep(4 * STEP, ROWS);
  t.deepEqual(history(), [10, 0, 5, 5]);
  ledger.endStep(1000 * STEP, ROWS);
  t.deepEqual(history(), Array(TRAFFIC_STEPS).fill(0));
});

test("a report names the tasks of flows, and keeps the busiest within its limit", (t) => {
  const ledger = new TrafficLedger(0);
  ledger.add([seen("s1/n2", 6), seen("s1/n1", 12, "10.0.1.99"), seen("s1/n1/6", 18, "fd00::4")], ROWS);
  ledger.endStep(STEP, ROWS);
  const { flows, isTruncated } = ledger.report(ALL, 2, ROWS);
  t.deepEqual(
    flows.map(({ taskId, rate }) => [taskId, rate?.connections]),
    [
      ["t1", 3],
      ["", 2],
    ],
  );
  t.true(isTruncated);
  t.deepEqual(ledger.report({ ...ALL, serviceIds: ["s2"] }, 2, ROWS), { services: [], flows: [], isTruncated: false });
});
