import { deepStrictEqual } from "node:assert";
import test from "ava";
import * as fc from "fast-check";
import { FILTERS } from "../../../src/manager/scheduler/filters.js";
import { type Hold, isPassing, type Refusal, readRefusal, writeRefusal } from "../../../src/model/status/refusal.js";
import { forAll } from "../../for-all.js";

const held = (hold: Hold): Refusal => ({ kind: "hold", hold });
const WHERE = { volume: "data", node: "h1" };
const HELP = { text: "do this" };

// biome-ignore format: a table
const SENTENCES: Readonly<Record<string, Refusal>> = {
  "no suitable node": { kind: "no-node" },
  "no suitable node (2 nodes not available for new tasks; host-mode port already in use on 1 node)": { kind: "no-node", objections: [{ kind: "ready", nodes: 2 }, { kind: "host ports", nodes: 1 }] },
  "no suitable node (max replicas per node limit exceed; disk full on 2 nodes)": { kind: "no-node", objections: [{ kind: "maximum replicas" }, { kind: "other", text: "disk full", nodes: 2 }] },
  "no suitable node (missing plugin on 1 node): no node runs containers: do this": { kind: "no-node", objections: [{ kind: "plugins", nodes: 1 }], advice: { kind: "no-runtime", text: "containers: do this" } },
  "no suitable node (host access disabled on 1 node): no node allows host gpus: do this": { kind: "no-node", objections: [{ kind: "host access", nodes: 1 }], advice: { kind: "not-allowed", text: "host gpus: do this" } },
  "no suitable node (cannot be confined on 1 node): because: do this": { kind: "no-node", objections: [{ kind: "rehearsal", nodes: 1 }], advice: { kind: "other", text: "because: do this" } },
  "no suitable node (its node was removed)": { kind: "no-node", objections: [{ kind: "removed" }] },
  "no suitable node for the task with its sidecars (app: insufficient resources; vpn: volume data needs another node)": { kind: "no-node-with-sidecars", objections: [{ kind: "resources", service: "app" }, { kind: "volume", volume: "data", service: "vpn" }] },
  "does not fit beside vpn on node h1: unsupported platform": { kind: "misfit", owner: "vpn", node: "h1", objection: { kind: "platform" } },
  "uses the network of service vpn, which does not exist: do this": { kind: "no-owner", owner: "vpn", ...HELP },
  "waits for a task of vpn in slot 1, whose network it uses": { kind: "no-owner-task", owner: "vpn", text: "in slot 1" },
  "waits up to 30 s for the service's other nodes to return after a cold start": { kind: "cold-start" },
  "waits up to 60 s for node h1, which has the replica's container": held({ kind: "container", node: "h1" }),
  "volume data is on node h1, which was removed: do this": held({ kind: "node-removed", ...WHERE, ...HELP }),
  "volume data is on node h1, which runs no containers: do this": held({ kind: "stranded", ...WHERE, text: "runs no containers: do this" }),
  "volume data has not been checked on node h1 since the cluster was restored: do this": held({ kind: "unchecked", ...WHERE, ...HELP }),
  "volume data on node h1 may be a leftover with other data than the restored cluster had: do this": held({ kind: "leftover", ...WHERE, ...HELP }),
  "volume data and volume logs are on different nodes: do this": held({ kind: "split", volume: "data", otherVolume: "logs", ...HELP }),
  "volume data is moving to node h2: the task starts when the last changes are copied": held({ kind: "moving", volume: "data", target: "h2" }),
  "volume data is being backed up: the task starts when the last changes are copied": held({ kind: "backup", volume: "data" }),
  "volume data is being restored: the task starts when the data is in place": held({ kind: "restore", volume: "data" }),
  "volume data is still in use on node h1: waits for task abc to stop; do this": held({ kind: "writer", ...WHERE, taskId: "abc", ...HELP }),
  "volume /srv/my data takes one server at a time, and db has it on node h1: waits for task abc to stop; do this": held({ kind: "rival", volume: "/srv/my data", service: "db", node: "h1", taskId: "abc", remedy: "do this" }),
  "volume data has several copies: do this": held({ kind: "volume", volume: "data", text: "has several copies: do this" }),
  "waits for task abc to stop": held({ kind: "predecessor", taskId: "abc" }),
  "directory /srv/my files has the service's files on node h1, which is drained: do this": held({ kind: "directory", volume: "/srv/my files", node: "h1", text: "is drained: do this" }),
  "waits for task abc to stop on node h1, which is down: do this": held({ kind: "lost-predecessor", taskId: "abc", node: "h1", text: "is down: do this" }),
  "waits for task abc of the removed service of this name to stop on node h1: do this": held({ kind: "namesake", taskId: "abc", node: "h1", ...HELP }),
  "no available IP addresses in network back (10.0.0.0/29, 10.0.1.0/29); do this": { kind: "no-address", network: "back", subnets: "10.0.0.0/29, 10.0.1.0/29", remedy: "do this" },
  "network back has no subnet yet": { kind: "no-subnet", network: "back" },
  'the service has HTTP routes, but there is no ingress network: run "do this"': { kind: "no-ingress", text: "has HTTP routes", command: "do this" },
  "port 80/tcp is published twice": { kind: "port-refused", port: "80/tcp", text: "is published twice" },
  "no TCP port is available in 30000–32767": { kind: "no-port", protocol: "TCP", range: "30000–32767" },
  "task: non-zero exit (1)": { kind: "other", text: "task: non-zero exit (1)" },
};

for (const [sentence, refusal] of Object.entries(SENTENCES)) {
  test(`the words on the wire: ${sentence}`, (t) => {
    t.is(writeRefusal(refusal), sentence);
    t.deepEqual(readRefusal(sentence), refusal);
  });
}

test("only a copy, a task that is stopping and the wait for a container end by themselves", (t) => {
  const passing = Object.values(SENTENCES).flatMap(({ hold }) => (hold && isPassing(hold) ? hold.kind : []));
  t.deepEqual(passing, ["container", "moving", "backup", "restore", "predecessor"]);
});

/** Free text of the worst kind: our own sentences and their clauses. */
const text = fc
  .array(fc.constantFrom("\n", ")", ...Object.keys(SENTENCES).flatMap((one) => [one, ...one.split(/(?=[;:,(])/)])))
  .map((parts) => parts.join(""));
const RUNS = { numRuns: 1000 };

test("a refusal survives writing and reading, whatever its free text says", async (t) => {
  const name = fc.stringMatching(/^[a-z0-9][\w.-]{0,12}$/);
  await forAll(t, [fc.constantFrom(...Object.values(SENTENCES)), name, text], RUNS, (sample, other, free) => {
    const varied = (_: string, value: unknown): unknown => {
      if (typeof value !== "string") return value;
      return ["data", "h1", "abc", "vpn"].includes(value) ? other : value.replace(HELP.text, () => free);
    };
    const refusal = JSON.parse(JSON.stringify(sample), varied) as Refusal;
    deepStrictEqual(readRefusal(writeRefusal(refusal)), refusal);
  });
});

test("the objections of all filters survive writing and reading", async (t) => {
  const filter = fc.tuple(fc.constantFrom(...FILTERS), fc.integer({ min: 1 }));
  await forAll(t, [fc.array(filter, { minLength: 1 }), text], (counts, free) => {
    const objections = counts.map(([{ name }, nodes]) => ({ kind: name, nodes }));
    const refusal: Refusal = { kind: "no-node", objections, advice: { kind: "no-runtime", text: free } };
    deepStrictEqual(readRefusal(writeRefusal(refusal)), refusal);
  });
});

test("any text can be read", async (t) => {
  await forAll(t, [fc.oneof(text, fc.string())], RUNS, (sentence) => {
    const refusal = readRefusal(sentence);
    deepStrictEqual(readRefusal(writeRefusal(refusal)), refusal);
  });
});
