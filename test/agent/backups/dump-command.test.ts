/** Runs dump commands with the real dash, bash and BusyBox, and checks what is quoted of their errors. */
import { spawnSync } from "node:child_process";
import test from "ava";
import { ErrorTail, planDump } from "../../../src/agent/backups/dump-command.js";
import { withoutValues } from "../../../src/model/secrets/hidden-values.js";

/** The shells of an image. This dash stands for one without pipefail, which only recent versions have. */
const IMAGES = {
  alpine: { sh: ["busybox", "sh"] },
  debian: { sh: ["dash"], bash: ["bash"] },
  "dash alone": { sh: ["dash"] },
} as const;

const line = (text: string) => ["sh", "-c", text];
const FAILS = "(exit 3) | cat";

const CASES: readonly (readonly [keyof typeof IMAGES, readonly string[], status: number, warning?: RegExp])[] = [
  ["alpine", line(FAILS), 3],
  ["debian", line(FAILS), 3],
  ["debian", line(`set -o pipefail; ${FAILS}`), 3],
  ["debian", line(`set +o pipefail; ${FAILS}`), 0],
  ["debian", line(`eval '${FAILS}'`), 3],
  ["debian", ["sh", "-ec", '(exit "$1") | cat; true', "name", "4"], 4],
  ["debian", ["bash", "-c", "-o", "nounset", FAILS], 3],
  ["debian", line("echo rows | cat # compressed"), 0],
  ["dash alone", line(FAILS), 0, /neither bash nor a shell with pipefail/],
  ["dash alone", line("false || echo 'a|b'"), 0],
  ["debian", line(`sh -c '${FAILS}'`), 0, /the pipe runs in an inner shell/],
  ["debian", line(`bash -c 'set -o pipefail; ${FAILS}'`), 3],
  ["debian", ["env", "A=1", ...line(FAILS)], 0, /the pipe runs in an inner shell/],
  ["debian", ["echo", "-c", "a | b"], 0],
];

for (const [image, words, status, warning] of CASES) {
  test(`${JSON.stringify(words)} on ${image} ends with status ${status}`, async (t) => {
    const shells: Partial<Record<string, readonly string[]>> = IMAGES[image];
    const run = ([name = "", ...args]: readonly string[]) => {
      const [program, ...first] = shells[name] ?? [name];
      return spawnSync(program!, [...first, ...args]).status;
    };
    const succeeds = async (probe: readonly string[]) => {
      const shell = shells[probe[0]!];
      return shell !== undefined && shell[0] !== "dash" && run(probe) === 0;
    };
    const plan = await planDump(words, succeeds);
    t.is(run(plan.command), status);
    t.regex(plan.warning ?? "", warning ?? /^$/);
  });
}

function tailOf(...lines: readonly string[]): string {
  const tail = new ErrorTail();
  for (const one of lines) tail.add(one);
  return tail.text;
}

test("an error quotes the last lines, and a long one does not push out the others", (t) => {
  t.is(tailOf("first\r", "", "\tsecond"), "first; second");
  t.regex(tailOf(...Array.from({ length: 1000 }, (_, at) => `line ${at}`)), /^…; (line 9\d\d; ){40,50}line 999$/);
  t.regex(tailOf("denied", `Query was: ${"swordfish ".repeat(1000)}`), /^denied; Query was: (swordfish )+…$/);
});

test("a secret of several lines stays hidden", (t) => {
  const secret = "user=admin\r\npassword=swordfish";
  t.is(withoutValues(tailOf(...secret.split("\n")), undefined, "", [secret]), "(hidden); (hidden)");
});
