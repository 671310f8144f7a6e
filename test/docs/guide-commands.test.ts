/** Checks without a cluster that test/guides accounts for every example of every guide, and that tsctl accepts the guides' command lines. */
import { basename } from "node:path";
import test from "ava";
import { commandsFrom } from "../../scripts/manual/tsctl-commands.js";
import { translateDockerArguments } from "../../src/cli/docker-compatibility.js";
import { buildProgram } from "../../src/cli/program.js";
import { splitWords } from "../../src/model/text/split-words.js";
import { examplesOf, guideOf, missingWords } from "../guides/examples.js";
import { type PlannedExample, planOf } from "../guides/walkthrough.js";
import { SKIPPED_GUIDES, WALKTHROUGHS } from "../guides/walkthroughs/all.js";
import { projectFiles, sourceText } from "../sources.js";
import { listed } from "./markdown.js";

const GUIDES = listed("Guides").map((path) => basename(path, ".md"));
/** A sentence may name a command without its arguments. */
const INCOMPLETE = /^commander\.(help|missingArgument|optionMissingArgument|missingMandatoryOptionValue)$/;

/** Returns the arguments of each call of tsctl in a line of the shell. */
function tsctlCalls(line: string): readonly string[] {
  const inner = /\$\(([^()]*)\)/.exec(line);
  if (inner) return [inner[1]!, line.replace(inner[0], "x")].flatMap(tsctlCalls);
  const plain = line
    .replaceAll("\\\n", "")
    .replace(/ # .*| 2>&1/g, "")
    .replace(/xargs .*/, "$& x");
  return [...plain.matchAll(/\btsctl ((?:'[^']*'|"[^"]*"|[^|;&<>])*)/g)].map(([, args]) => args!);
}

type UsageError = Error & { readonly code: string };

const TSCTL = buildProgram(async () => undefined);
for (const command of commandsFrom(TSCTL)) command.exitOverride().configureOutput({ writeErr: () => undefined });

function usageError(args: string): Promise<UsageError | undefined> {
  return TSCTL.parseAsync(translateDockerArguments(splitWords(args)!), { from: "user" }).then(
    () => undefined,
    (error: UsageError) => error,
  );
}

test("every example of every guide is run, or is listed with the test that covers it", (t) => {
  const names = Object.keys({ ...WALKTHROUGHS, ...SKIPPED_GUIDES });
  t.deepEqual([...new Set(names.map(guideOf))].sort(), [...GUIDES].sort());
  for (const guide of GUIDES) {
    const parts = names.filter((name) => guideOf(name) === guide);
    t.is(parts.flatMap(examplesOf).length, examplesOf(guide).length, `a chapter of ${guide} has no walkthrough`);
  }
  const examples: readonly PlannedExample[] = [
    ...Object.entries(WALKTHROUGHS).flatMap(([guide, walkthrough]) => planOf(guide, walkthrough)),
    ...Object.entries(SKIPPED_GUIDES).flatMap(([guide, skip]) => examplesOf(guide).map((one) => ({ ...one, skip }))),
  ];
  const files = projectFiles("test");
  t.deepEqual(
    examples.filter(({ skip }) => skip?.test && !files.includes(`test/${skip.test}.test.ts`)),
    [],
  );
  t.deepEqual(
    examples.filter(({ skip }) => skip && !skip.test).map(({ chapter }) => chapter),
    ["Use NFS or other remote storage", "What changes"],
    "docs/testing.md names the examples that no test runs",
  );
});

test("tsctl accepts every command line in the guides' code blocks and sentences", async (t) => {
  t.is((await usageError("service ls --no-such-flag"))?.code, "commander.unknownOption");
  const refused: string[] = [];
  for (const guide of GUIDES) {
    const typed = examplesOf(guide).flatMap(({ kind, text }) => (kind === "command" ? tsctlCalls(text) : []));
    const named = [...sourceText(`docs/${guide}.md`).matchAll(/`(tsctl [^`]+)`/g)].flatMap(([, text]) =>
      tsctlCalls(text!),
    );
    t.not(typed.length, 0, guide);
    for (const args of new Set([...typed, ...named])) {
      const error = await usageError(args);
      if (error && (typed.includes(args) || !INCOMPLETE.test(error.code))) refused.push(`${guide}: ${args}: ${error}`);
    }
  }
  t.deepEqual(refused, []);
});

test("the guides deploy with up, and change a project in its file, so that a reader can keep one", (t) => {
  const typing = (pattern: RegExp) =>
    GUIDES.filter((guide) => examplesOf(guide).some(({ kind, text }) => kind === "command" && pattern.test(text)));
  t.deepEqual(typing(/stack deploy/), ["containers", "stacks", "replication"]);
  t.deepEqual(typing(/stack deploy.* shop$|service update .* shop_/s), []);
});

test("a step without its example, a file without a step, and outdated output are noticed", (t) => {
  t.throws(() => planOf("cluster#Failover", { managers: 1, steps: [{ at: "no such text" }] }), {
    message: /has no example/,
  });
  t.throws(() => planOf("stacks", { managers: 1, steps: [] }), { message: /no step uses this block/ });
  t.deepEqual(missingWords("NAME AGE\nweb.1 on host2 2 days", "NAME SINCE\nweb.3 on host1 1 second"), ["AGE"]);
});
