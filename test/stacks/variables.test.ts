/** Checks how variables are filled in, case by case as the Compose specification has them. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these texts are in the syntax of Compose.
import test from "ava";
import { readDotenv } from "../../src/stacks/compose/env-file.js";
import { Variables } from "../../src/stacks/compose/variables.js";
import { loadFiles, loadKeys } from "./load-text.js";

const SET = { A: "value", E: "", LONG_name1: "long" };

const CASES: readonly (readonly [text: string, expected: string | RegExp])[] = [
  ["$A ${A} $LONG_name1", "value value long"],
  ["$U|${U}|$E", "||"],
  ["${U:-b} ${E:-b} ${A:-b}", "b b value"],
  ["${U-b} ${E-b}|", "b |"],
  ["${A:?must-be set}", "value"],
  ["${E?x}|", "|"],
  ["${U?}", /needs the variable U, which has no value/],
  ["${U:?give the tag}", /needs the variable U: give the tag/],
  ["${E:?x}", /needs the variable E: x/],
  ["${A:+b} ${A+b} ${E:+b}|${E+b}|${U+b}", "b b |b|"],
  ["${U:-${A}}", "value"],
  ["${U:-${V:-${A}-x}}", "value-x"],
  ["${U:-{{.Node.ID}}} ${A:-{{.Node.ID}}}", "{{.Node.ID}} value"],
  ["$$ $${A} $$$$ $$A", "$ ${A} $$ $A"],
  ["cost: 5$ or $5 ($)", "cost: 5$ or $5 ($)"],
  ["^/(sys|proc)($$|/)", "^/(sys|proc)($|/)"],
  ["${U:-$2y$05$oZcj/$A}", "$2y$05$oZcj/value"],
  ["${}", /reference without a name/],
  ["${A.B}", /reference without a name/],
  ["${A", /unclosed variable reference/],
  ["{{.Task.Slot}} {1...4}", "{{.Task.Slot}} {1...4}"],
];

for (const [text, expected] of CASES) {
  test(`${text} becomes ${expected}`, (t) => {
    const fill = () => new Variables(SET, new Set()).fill(text);
    if (typeof expected === "string") t.is(fill(), expected);
    else t.throws(fill, { message: expected });
  });
}

test("variables without a value are named once, in one warning", (t) => {
  const stack = loadKeys("command: [$ONE, $TWO, $ONE]\nhostname: ${THREE:-x}");
  t.deepEqual(stack.warnings, ["these variables are not set and default to an empty string: ONE, TWO"]);
});

test("an empty variable counts as none wherever it does for Docker", (t) => {
  const stack = loadKeys(`restart: $U
isolation: $U
dns: $U
extra_hosts: [$U]
hostname: $U
ports: ["$U:80"]
deploy: {mode: $U, endpoint_mode: $U, restart_policy: {condition: $U}, resources: {limits: {cpus: $U}}}`);
  const plain = loadKeys('ports: ["80"]\ndeploy: {restart_policy: {}, resources: {limits: {}}}');
  t.deepEqual(stack.services, plain.services);
  t.throws(() => loadKeys("networks: [$U]"), { message: /"" \(from \$U\) is not a valid network name$/ });
  t.throws(() => loadKeys("env_file: $U"), { message: /"" \(from \$U\) is not a file name$/ });
});

test("unused values are not interpolated", (t) => {
  const stack = loadKeys("profiles: []", "  debug: {image: '${U:?x}', profiles: [debug]}\nx-more: ${U:?x}");
  t.deepEqual(stack.warnings, []);
});

test("the process environment takes precedence over .env, and --env-file replaces .env", (t) => {
  const files = {
    "web.yaml": "services: {web: {image: nginx, command: [$A, $B, $C]}}",
    ".env": "A=1\nB=2\nC=$A$B",
    "other.env": "B=other",
    "more.env": "C=more",
  };
  const commandOf = (request: object) => {
    const runtime = loadFiles(files, request).services[0]!.spec.task!.runtime;
    return runtime?.$case === "container" ? runtime.value.args : [];
  };
  t.deepEqual(commandOf({}), ["1", "2", "12"]);
  t.deepEqual(commandOf({ env: { A: "own" } }), ["own", "2", "own2"]);
  t.deepEqual(commandOf({ envFile: "other.env" }), ["", "other", ""]);
  t.deepEqual(commandOf({ envFile: [".env", "other.env", "more.env"] }), ["1", "other", "more"]);
  t.throws(() => commandOf({ envFile: "absent.env" }), {
    message: "cannot read absent.env: no such file or directory",
  });
});

const LINES: readonly (readonly [line: string, expected: Readonly<Record<string, string>>])[] = [
  ["A=1", { A: "1" }],
  ["  export A = 1  ", { A: "1" }],
  ["A=a b # comment", { A: "a b" }],
  ["A=a#b", { A: "a#b" }],
  ["A='a # $B \\n'", { A: "a # $B \\n" }],
  ['A="a # b\\n\\"c\\"" # comment', { A: 'a # b\n"c"' }],
  ["A='one\ntwo'\nB=3", { A: "one\ntwo", B: "3" }],
  ['A="x\nB="y"', { A: '"x', B: "y" }],
  ["A='x' y\nB=3", { A: "'x' y", B: "3" }],
  ["A=it's\nB=3", { A: "it's", B: "3" }],
  ["A=x\nB=$A${A:-z}", { A: "x", B: "xx" }],
  ["# A=1\n\nB", {}],
  ["A=\r\nB=2\r\n", { A: "", B: "2" }],
  ["A=#x", { A: "" }],
];

for (const [line, expected] of LINES) {
  test(`.env: ${JSON.stringify(line)}`, (t) => {
    t.deepEqual(readDotenv(Buffer.from(line), ".env", new Variables({}, new Set())), expected);
  });
}

test("an error in .env names the line, and nothing of its value", (t) => {
  const read = (text: string) => () => readDotenv(Buffer.from(text), ".env", new Variables({}, new Set()));
  t.throws(read("A=1\npass word=s3cret"), { message: ".env:2: the line is not NAME=VALUE" });
  t.throws(read("A=s3cret${"), { message: /^\.env:1: A has an unclosed variable reference/ });
});

test("a dollar sign in a password gets the advice to double it", (t) => {
  t.deepEqual(loadKeys("command: [pa$word]").warnings, [
    "these variables are not set and default to an empty string: word; if $word is part of a text, such as a password, write $$word in the Compose file",
  ]);
});
