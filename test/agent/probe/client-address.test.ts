/** Tests how `tsctl net check` finds its own connection among those of other clients, in the kernel's tables of two tasks. */
import test, { type ExecutionContext } from "ava";
import * as ct from "../../../native-bindings/conntrack/constants.js";
import { createNamespace, removeNamespace } from "../../../netns/index.js";
import { sandboxNamespace } from "../../../overlay/names.js";
import { Node, Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { Probe, ProbeKind, ProbeOutcome, ProbeResult } from "../../../src/api/generated/tswarm/v1/probe.js";
import { clientFindings } from "../../../src/cli/net/check/clients.js";
import { wordsOf } from "../../../src/model/findings/finding.js";
import { testNodeId } from "../../kernel/sandbox-name.js";
import { runProbes, track } from "./probing.js";

const CLIENT = "192.0.2.1";
const OTHER_CLIENT = "198.51.100.7";
const INGRESS = "10.0.0.2";
const TASK = "10.0.0.9";

/** A connection with the probe's source port: the task that has it, its source there, and the port at which it ended. */
type Seen = readonly [task: 0 | 1, source: string, targetPort?: number];

/** @param rounds what the tasks have for each connection that the check makes */
async function findings(t: ExecutionContext, rounds: readonly (readonly Seen[])[]) {
  const nodeId = testNodeId();
  const taskIds = ["first", "second"];
  const sandboxes = taskIds.map((id) => {
    t.teardown(() => removeNamespace(sandboxNamespace(nodeId, id)));
    const sandbox = createNamespace(sandboxNamespace(nodeId, id));
    t.teardown(() => sandbox.close());
    return sandbox;
  });
  let round = 0;
  const connect = () => {
    const port = 40_000 + round;
    for (const [task, source, target = 80] of rounds[round++] ?? []) {
      const protocol = ct.IPPROTO_TCP;
      track(
        sandboxes[task]!,
        { protocol, source, sourcePort: port, destination: TASK, destinationPort: 8000 + target },
        { protocol, source: TASK, sourcePort: target, destination: source, destinationPort: port },
      );
    }
    return ProbeResult.fromPartial({ outcome: ProbeOutcome.PROBE_ANSWERED, localAddress: CLIENT, localPort: port });
  };
  const answer = async (probe: Probe) => {
    if (probe.kind === ProbeKind.PROBE_CONNECT) return connect();
    const [result] = await runProbes(nodeId, [probe]);
    return result!;
  };
  const facts = {
    nodes: [Node.fromPartial({ id: nodeId, attachments: [{ addresses: [`${INGRESS}/24`] }] })],
    networks: [],
    services: [Service.fromPartial({ id: "s", spec: { annotations: { name: "web" } } })],
    tasks: taskIds.map((id) => Task.fromPartial({ id, nodeId, serviceId: "s", status: { state: TaskState.RUNNING } })),
  };
  const connection = {
    nodeId: "client",
    toNodeId: nodeId,
    from: "one",
    to: "two",
    result: connect(),
    probe: Probe.fromPartial({ kind: ProbeKind.PROBE_CONNECT, address: "192.0.2.2", port: 8080 }),
    subject: { kind: "port", service: "web", port: "8080/tcp", target: 80, isInternal: false },
  } as const;
  const all = await clientFindings(facts, [connection], (probes) =>
    Promise.all(probes.map(({ probe }) => answer(probe))),
  );
  return all.map((one) => wordsOf(one).text);
}

const twice = (...seen: readonly Seen[]) => [seen, seen];
const crowd = Array.from({ length: 40 }, (_, at): Seen => [0, `198.51.100.${at + 1}`]);
const HIDDEN = [`the task sees ${INGRESS}, not ${CLIENT}`];

// biome-ignore format: one case a line
const CASES: readonly (readonly [title: string, rounds: readonly (readonly Seen[])[], found: readonly string[]])[] = [
  ["other clients with the same port at another task are no alarm", twice([0, CLIENT], [1, OTHER_CLIENT]), []],
  ["many other clients with the same port at the same task are no alarm", twice(...crowd, [0, CLIENT]), []],
  ["a connection to another port is no alarm", twice([0, OTHER_CLIENT, 443]), []],
  ["a connection that has expired meanwhile is no alarm", [[[0, OTHER_CLIENT]], [[0, CLIENT], [0, OTHER_CLIENT]]], []],
  ["a translated address is reported", twice([1, INGRESS]), HIDDEN],
  ["a translated address is told from other clients", [[[1, INGRESS], [0, OTHER_CLIENT]], [[0, INGRESS]]], HIDDEN],
];

for (const [title, rounds, found] of CASES) {
  test(`client addresses: ${title}`, async (t) => {
    t.deepEqual(await findings(t, rounds), found);
  });
}
