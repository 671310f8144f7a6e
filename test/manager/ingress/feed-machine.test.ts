import assert from "node:assert/strict";
import test from "ava";
import * as fc from "fast-check";
import { ProxyReport, ProxyRoute, type ProxyUpdate } from "../../../src/api/generated/tswarm/v1/ingress.js";
import {
  CERTIFICATE_BYTES_PER_MESSAGE,
  FeedMachine,
  MAX_PROBLEM_LENGTH,
  type ProxyContent,
} from "../../../src/manager/features/ingress/feed-machine.js";
import { forAll } from "../../for-all.js";

/** Returns a route and a certificate for each id. Two certificates fit into a message. */
function content(ids: readonly string[], tokens: readonly string[] = []): ProxyContent {
  const pem = Buffer.alloc(CERTIFICATE_BYTES_PER_MESSAGE / 2);
  return {
    trustedProxies: [],
    routes: ids.map((id) => ProxyRoute.fromPartial({ host: `${id}.test`, shares: [{ serviceId: id }] })),
    certificates: new Map(ids.map((id) => [`${id}.test`, { id, pem }])),
    challenges: tokens.map((token) => ({ token, answer: "yes" })),
  };
}

function next(machine: FeedMachine, nodeId: string, isChosen: boolean, nowMs = 0): ProxyUpdate | undefined {
  return machine.next(nodeId, isChosen, nowMs)?.message?.value as ProxyUpdate | undefined;
}

/** Takes all messages for a node, and returns them as "a b" for certificates and "#1 on" for a config. */
function drain(machine: FeedMachine, nodeId: string, isChosen: boolean, nowMs = 0): readonly string[] {
  const update = next(machine, nodeId, isChosen, nowMs);
  if (!update) return [];
  const { certificates, config } = update;
  const text = config
    ? `#${config.revision} ${config.isEnabled ? "on" : "off"}`
    : certificates.map(({ id }) => id).join(" ");
  return [text, ...drain(machine, nodeId, isChosen, nowMs)];
}

function linked(...nodeIds: readonly string[]): FeedMachine {
  const machine = new FeedMachine();
  for (const nodeId of nodeIds) machine.linkUp(nodeId);
  return machine;
}

function report(machine: FeedMachine, nodeId: string, fields: Partial<ProxyReport>, nowMs = 0): void {
  machine.reported(nodeId, ProxyReport.fromPartial(fields), nowMs);
}

test("of a node's records only what is plausible is kept, and only while it runs a proxy", (t) => {
  const machine = linked("n1");
  machine.serve(content(["a"]));
  drain(machine, "n1", true);
  const good = { cause: "no-task", host: "a.test", serviceId: "a", count: 2 };
  const odd = [{ cause: "constructor" }, { count: Number.NaN }, { count: -1 }, { serviceId: "other" }];
  const refusals = [good, ...odd.map((one) => ({ ...good, ...one }))];
  report(machine, "n1", { records: { nodeId: "n2", refusals, logProblem: "" } });
  t.deepEqual(machine.records(), [{ nodeId: "n1", refusals: [good, { ...good, serviceId: "" }], logProblem: "" }]);
  drain(machine, "n1", false);
  t.deepEqual(machine.records(), []);
});

test("a chosen node gets nothing before the content is known", (t) => {
  const machine = linked("n1");
  t.deepEqual(drain(machine, "n1", true), []);
  t.false(machine.progress("n1", true)?.isCurrent);
});

test("certificates precede their config, once for each link, in messages of limited size", (t) => {
  const machine = linked("n1");
  machine.serve(content(["a", "b", "c"]));
  t.deepEqual(drain(machine, "n1", true), ["a b", "c", "#1 on"]);
  machine.serve(content(["a", "b", "c"]));
  t.deepEqual(drain(machine, "n1", true), []);
  machine.serve(content(["b", "d"]));
  t.deepEqual(drain(machine, "n1", true), ["d", "#2 on"]);
  machine.serve(content(["a", "b"]));
  t.deepEqual(drain(machine, "n1", true), ["a", "#3 on"]);
  machine.linkUp("n1");
  t.deepEqual(drain(machine, "n1", true), ["a b", "#3 on"]);
});

test("nodes share the message of a config, so that it is encoded once", (t) => {
  const machine = linked("n1", "n2");
  machine.serve(content([]));
  t.is(machine.next("n1", true, 0), machine.next("n2", true, 0));
});

test("whatever happens, a node has just the certificates of its config, and one that is not chosen gets none", async (t) => {
  const step = fc.oneof(
    fc.record({ ids: fc.subarray(["a", "b", "c", "d", "e"]) }),
    fc.record({ node: fc.nat(1), isChosen: fc.boolean(), messages: fc.nat(4) }),
    fc.record({ relinked: fc.nat(1) }),
  );
  let largeConfigs = 0;
  await forAll(t, [fc.array(step, { maxLength: 40 })], (steps) => {
    const machine = linked("0", "1");
    const fresh = () => ({ revision: 0, held: new Set<string>() });
    const nodes = [fresh(), fresh()];
    let wanted: readonly string[] = [];
    machine.serve(content(wanted));
    const receive = (number: number, isChosen: boolean) => {
      const node = nodes[number]!;
      const update = next(machine, String(number), isChosen);
      for (const { id } of update?.certificates ?? []) {
        assert.ok(isChosen && !node.held.has(id));
        node.held.add(id);
      }
      if (update?.config) {
        const named = update.config.hosts.map(({ certificateId }) => certificateId);
        assert.ok(update.config.revision > node.revision && named.every((id) => node.held.has(id)));
        assert.deepEqual(named, isChosen ? wanted : []);
        if (named.length > 2) largeConfigs++;
        nodes[number] = { revision: update.config.revision, held: new Set(named) };
      }
      return update !== undefined;
    };
    for (const one of steps) {
      if ("ids" in one) {
        wanted = one.ids;
        machine.serve(content(wanted));
      } else if ("relinked" in one) {
        machine.linkUp(String(one.relinked));
        nodes[one.relinked] = fresh();
      } else {
        for (let sent = 0; sent < one.messages; sent++) receive(one.node, one.isChosen);
      }
    }
    while (receive(0, true) || receive(1, false));
    assert.deepEqual([[...nodes[0]!.held], [...nodes[1]!.held]], [wanted, []]);
  });
  t.true(largeConfigs > 0, "some configs had more certificates than fit into a message");
});

test("a node is current when it has confirmed the last config, and owes an answer from its last sign of progress", (t) => {
  const machine = linked("n1");
  machine.serve(content(["a"]));
  drain(machine, "n1", true, 100);
  machine.serve(content(["b"]));
  drain(machine, "n1", true, 200);
  const progress = () => machine.progress("n1", true);
  report(machine, "n1", { revision: 3 }, 300);
  t.like(progress(), { isCurrent: false, owesSinceMs: 100 }, "it cannot confirm what it has not got");
  report(machine, "n1", { revision: 1 }, 400);
  t.like(progress(), { isCurrent: false, owesSinceMs: 400 });
  report(machine, "n1", { revision: 2, version: "2.6" }, 500);
  t.deepEqual(progress(), { isCurrent: true, owesSinceMs: undefined, problem: "", version: "2.6" });
  report(machine, "n1", { revision: 2, problem: "HAProxy has exited" });
  t.like(progress(), { isCurrent: false, problem: "HAProxy has exited" });
  drain(machine, "n1", false);
  t.like(machine.progress("n1", false), { isCurrent: false, problem: "" });
});

test("a challenge is answered from the first confirmed config that has it, also while later ones are under way", (t) => {
  const machine = linked("n1");
  for (const tokens of [[], ["x"], ["x", "y"]]) {
    machine.serve(content([], tokens));
    drain(machine, "n1", true);
  }
  const answered = (revision: number) => {
    report(machine, "n1", { revision });
    return ["x", "y", "z"].filter((token) => machine.answers("n1", token));
  };
  t.deepEqual([1, 2, 3].map(answered), [[], ["x"], ["x", "y"]]);
});

test("reports are cut, and only plausible counts of routed services are summed", (t) => {
  const machine = linked("n1", "n2", "n3");
  machine.serve(content(["a"]));
  for (const nodeId of ["n1", "n2", "n3"]) drain(machine, nodeId, nodeId !== "n3");
  const of = (serviceId: string, requests: number, serverErrors: number) => ({
    serviceId,
    counts: { requests, serverErrors, clientErrors: Number.NaN },
  });
  report(machine, "n1", { services: [of("a", 5, 1), of("other", 9, 9)], problem: `a\x1b[2J\n${"x".repeat(9999)}` });
  report(machine, "n2", { services: [of("a", 7, -1e300)], version: "9".repeat(9999) });
  report(machine, "n3", { services: [of("a", 1000, 1000)] });
  t.is(machine.progress("n1", true)?.problem, `${"a [2J ".padEnd(MAX_PROBLEM_LENGTH - 1, "x")}…`);
  t.is(machine.progress("n2", true)?.version.length, 40);
  t.is(machine.requests("other", 0).counts?.requests, 0);
  machine.linkDown("n1");
  t.deepEqual(machine.requests("a", 0).counts, { requests: 12, clientErrors: 0, serverErrors: 1 });
  machine.forgetCounts("n1");
  t.is(machine.requests("a", 0).counts?.requests, 7);
});
