/** Tests how a notification names the host of a command. */
import test from "ava";
import { hostStepOf } from "../../src/diagnosis/notifying/host-step.js";
import type { WordedProblem } from "../../src/diagnosis/problem.js";
import { onHost } from "../../src/diagnosis/wording.js";
import { quote } from "../../src/model/text/shell-quote.js";
import { snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";
import { idOf, node } from "./sample-cluster.js";

const at = (name: string, addr: string) => node(name, { status: { addr } });
const [H1, H2, OLD, NEW] = [at("h1", "10.0.0.1"), at("h2", "10.0.0.11"), at("old", "10.0.0.3"), at("new", "10.0.0.3")];
const RULE = 'nft insert rule ip user input iifname "eth0" accept && ufw reload';

// biome-ignore format: a table
const CASES: Readonly<Record<string, readonly [subject: string, command: string, expected: object | undefined]>> = {
  "a command that runs anywhere has no host": ["h1", "tsctl why h1", undefined],
  "the host need not be the subject": ["web", onHost(H2, "tsctl doctor"), { name: "h2", command: "tsctl doctor" }],
  "the quotes for ssh are removed": ["h1", onHost(H1, quote(RULE)), { name: "h1", command: RULE }],
  "the quotes for the host's shell stay": ["h1", onHost(H1, `du ${quote(quote("/a b"))} | sort -h`), { name: "h1", command: "du '/a b' | sort -h" }],
  "of two nodes with one address, the subject is named": ["new", onHost(NEW, "ip link"), { name: "new", command: "ip link" }],
  "without such a subject, the address is named": ["web", onHost(NEW, "ip link"), { name: "10.0.0.3", command: "ip link" }],
};

for (const [title, [subject, command, expected]] of Object.entries(CASES)) {
  test(title, (t) => {
    const problem = { subject: { id: idOf(subject) }, command } as WordedProblem;
    t.deepEqual(hostStepOf(snapshotOf({ nodes: [H1, H2, OLD, NEW] }), problem), expected);
  });
}
