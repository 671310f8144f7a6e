/** Tests which silent ports of a task still count after its service's routes have changed. */
import test from "ava";
import { Endpoint, NetworkAttachment, type Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { currentPortNote } from "../../../src/diagnosis/services/current-port-note.js";
import { writeReport } from "../../../src/model/status/task-report.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { NOW_MS, service, task } from "../sample-cluster.js";
import { routed, serving } from "../sample-ingress.js";

const TWO_ROUTES = routed("web", { "routes.admin.host": "admin.example.com", "routes.admin.port": "9000" });
const PUBLISHING = Endpoint.fromPartial({ ports: [{ targetPort: 9000, publishedPort: 9000 }] });

const CASES: readonly (readonly [change: string, now: Service, silent: readonly string[] | undefined])[] = [
  ["both routes stay", TWO_ROUTES, ["8000/tcp", "9000/tcp"]],
  ["one route is removed", routed("web"), ["8000/tcp"]],
  ["both routes are removed", service("web"), undefined],
  ["both routes are removed, but a port is published", { ...service("web"), endpoint: PUBLISHING }, ["9000/tcp"]],
  ["a route gets a port for which the task is to be replaced", routed("web", { port: "1" }), ["8000/tcp", "9000/tcp"]],
];

for (const [change, now, silent] of CASES) {
  test(`the silent ports of a task when ${change}`, (t) => {
    const message = `started${writeReport({ ports: { silent: ["8000/tcp", "9000/tcp"], listening: ["3000/tcp"], loopback: [] } }).message}`;
    const networks = [NetworkAttachment.fromPartial({ network: { spec: { ingress: true } } })];
    const running = { ...task(TWO_ROUTES, { message }), networks, endpoint: now.endpoint };
    const snapshot = snapshotOf(serving([now], { tasks: [running] }));
    t.deepEqual(currentPortNote(snapshot, running)?.silent, silent);
    const named = findProblems(snapshot, NOW_MS).flatMap(({ cause }) => /on ports? (.*) in its/.exec(cause)?.[1] ?? []);
    t.deepEqual(named, silent ? [silent.join(" and ")] : []);
  });
}

test("the unbound ports of a range do not count, which earlier releases report", (t) => {
  const ports = [80, 9000, 9001, 9002, 9003, 9004].map((port) => ({ targetPort: port, publishedPort: port }));
  const silentOf = (...silent: string[]) => {
    const message = `started${writeReport({ ports: { silent, listening: [], loopback: [] } }).message}`;
    const running = { ...task(service("web"), { message }), endpoint: Endpoint.fromPartial({ ports }) };
    return currentPortNote(snapshotOf(serving([service("web")], { tasks: [running] })), running)?.silent;
  };
  t.deepEqual(silentOf("80/tcp", "9000/tcp"), ["80/tcp"]);
  t.is(silentOf("9004/tcp"), undefined);
});
