import test from "ava";
import type { Fault, Notice, Request } from "../record.js";
import { eventfulSteps } from "../sequence.js";
import { growing } from "./growth.js";
import { faultsWithoutMessage, messagesWithoutFault, unresolvedErrors } from "./messages.js";
import { lostWrites, wrongRequests } from "./requests.js";
import { lateBackups, wrongMinutes } from "./schedule.js";

const span = (fromS: number, toS: number) => ({ fromMs: fromS * 1000, toMs: toS * 1000 });

function request(kind: Request["kind"], atS: number, status: number, more: Partial<Request> = {}): Request {
  return { kind, id: atS, address: "10.0.0.1", ...span(atS, atS + 1), status, text: "", ...more };
}

/** The primary changes between the seconds 20 and 30. */
const WRITES = [10, 20, 30, 50].map((atS) => request("write", atS, 200, { text: atS < 30 ? "09" : "0A" }));
const EXCUSES = { powerLosses: [span(100, 200)], gatewayMoves: [span(300, 310)] };

const REQUESTS: readonly (readonly [title: string, Request, isWrong: boolean])[] = [
  ["a page", request("page", 60, 200), false],
  ["a failed page", request("page", 60, 503), true],
  ["a failed page while the primary changes", request("page", 25, 0), true],
  ["a failed page in a power loss", request("page", 150, 0), false],
  ["a page that a power loss has cut off", request("page", 99.5, 0), false],
  ["a refused password", request("admin", 60, 401), true],
  ["a refused stranger", request("stranger", 60, 401), false],
  ["a stranger without an answer", request("stranger", 60, 0), true],
  ["an admitted stranger, even in a power loss", request("stranger", 150, 200), true],
  ["a failed write while the primary changes", request("write", 25, 500), false],
  ["a failed write under one primary", request("write", 15, 500), true],
  ["a failed write long after the change", request("write", 40, 500), true],
  ["a connection that its gateway has left", request("vpn", 305, 0, { connectedMs: 305_000 }), false],
  ["a connection that no gateway has taken", request("vpn", 305, 0), true],
  ["a connection that the new gateway has broken", request("vpn", 305, 0, { connectedMs: 320_000 }), true],
];

for (const [title, one, isWrong] of REQUESTS) {
  test(`${title} is ${isWrong ? "wrong" : "in order"}`, (t) => {
    t.is(wrongRequests([...WRITES, one], EXCUSES).length, Number(isWrong));
  });
}

test("only an acknowledged write can be lost", (t) => {
  const requests = [...WRITES, request("write", 25, 500), request("page", 26, 200)];
  t.deepEqual(lostWrites(requests, new Set([10, 30])), [20, 50]);
  t.deepEqual(lostWrites(requests, new Set([10, 30]), 40_000), [20]);
});

function notice(name: string, atS: number, status: Notice["status"] = "firing"): Notice {
  const texts = { summary: "", cause: "", command: "", since: "" };
  const subject = { kind: "node", id: name, name } as const;
  return { ...texts, status, severity: "error", ids: [name], subject, arrivedMs: atS * 1000 };
}

const LOSS: Fault = { what: "a power loss", subjects: ["host1", "db"], ...span(100, 200), isLasting: true };

const MESSAGES: readonly (readonly [title: string, Notice, hasFault: boolean, tellsOfFault: boolean])[] = [
  ["about the cause", notice("host1", 170), true, true],
  ["about a consequence", notice("db", 170), true, false],
  ["about something else", notice("host2", 170), false, false],
  ["before the fault", notice("host1", 90), false, false],
  ["soon after the fault", notice("host1", 210), true, false],
  ["long after the fault", notice("host1", 400), false, false],
  ["of an end", notice("host1", 170, "resolved"), true, false],
];

for (const [title, one, hasFault, tellsOfFault] of MESSAGES) {
  test(`a message ${title}`, (t) => {
    t.is(messagesWithoutFault([one], [LOSS]).length, hasFault ? 0 : 1);
    t.is(faultsWithoutMessage([one], [LOSS]).length, tellsOfFault ? 0 : 1);
  });
}

test("a short fault needs no message", (t) => {
  t.deepEqual(faultsWithoutMessage([], [{ ...LOSS, isLasting: false }]), []);
});

test("each error needs an end of its own", (t) => {
  const once = [notice("host1", 1), notice("host1", 2, "resolved")];
  t.deepEqual(unresolvedErrors(once), []);
  t.is(unresolvedErrors([...once, notice("host1", 3), notice("host2", 4, "resolved")]).length, 1);
});

test("each whole minute needs one run, except around a power loss or a drain", (t) => {
  const wrong = (startsS: readonly number[], events: Partial<Parameters<typeof wrongMinutes>[2]> = {}) =>
    wrongMinutes(
      startsS.map((seconds) => seconds * 1000),
      span(30, 270),
      { powerLosses: [], drains: [], ...events },
    );
  t.deepEqual(wrong([61, 122, 122, 183]), []);
  t.deepEqual(wrong([61, 183, 190]), ["00:02:00.000: 0 runs", "00:03:00.000: 2 runs"]);
  t.deepEqual(wrong([61, 183, 190], { powerLosses: [span(130, 140)] }), []);
  t.deepEqual(wrong([183, 190], { powerLosses: [span(130, 140)] }), ["00:01:00.000: 0 runs"]);
  t.deepEqual(wrong([61, 183, 190], { drains: [span(130, 185)] }), ["00:02:00.000: 0 runs"]);
});

test("a backup is late from its scheduled time until it is made", (t) => {
  const late = lateBackups("db", [310_000, 680_000], span(100, 1000), 300_000);
  t.like(late, [span(600, 680), span(900, 1000)]);
  t.is(late.length, 2);
});

const GROWTH: readonly (readonly [title: string, values: readonly number[], grows: boolean])[] = [
  ["stays", [100, 100, 100, 100, 100, 100, 100, 100], false],
  ["levels off", [50, 80, 95, 100, 102, 103, 103, 104], false],
  ["is collected now and then", [100, 130, 100, 130, 100, 140, 100, 150], false],
  ["rises steadily", [100, 103, 106, 109, 112, 115, 118, 121], true],
  ["begins to rise late", [100, 100, 100, 100, 100, 105, 110, 115], true],
];

for (const [title, values, grows] of GROWTH) {
  test(`a figure that ${title} ${grows ? "grows" : "has stopped growing"}`, (t) => {
    t.is(growing(values.map((files) => ({ files }))).length, Number(grows));
  });
}

test("a seed fixes the steps, and its first round has every kind", (t) => {
  const round = (seed: number) => {
    const steps = eventfulSteps(seed);
    return Array.from({ length: 9 }, () => steps.next().value);
  };
  t.deepEqual(round(1), round(1));
  t.notDeepEqual(round(1), round(2));
  t.is(new Set(round(2).map(({ kind }) => kind)).size, 8);
});
