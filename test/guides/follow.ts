/** Types the commands of a guide into terminals on real hosts, and saves its files there. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { until } from "../../scripts/fabric/poll.js";
import { quote } from "../../src/model/text/shell-quote.js";
import { missingWords, withOwnDomain } from "./examples.js";
import { type Machines, WORK } from "./machines.js";
import { type PlannedExample, planOf, type Scripts, type Walkthrough } from "./walkthrough.js";

const COMMAND_LIMIT_MS = 600_000;
const CTRL_C = "\x03";

/** Each command has a new shell, so this carries variables and the umask from one to the next. */
const SESSION = `[ ! -e ~/.session ] || . ~/.session; trap '{ export -p; umask -p; } >~/.session' EXIT`;

/** @param log gets each command with its output @throws Error at the first example that does not work */
export async function follow(
  machines: Machines,
  guide: string,
  walkthrough: Walkthrough,
  log: (text: string) => void,
): Promise<void> {
  for (const example of planOf(guide, walkthrough)) await tryExample(machines, example, walkthrough.on, log);
}

export async function tryExample(
  machines: Machines,
  example: PlannedExample,
  usualMachine = "host1",
  log: (text: string) => void,
): Promise<void> {
  // A prompt names the laptop without its user.
  const on = example.on && !usualMachine.endsWith(`@${example.on}`) ? example.on : usualMachine;
  const { fill = {}, file, complete = String, printedBy } = example;
  const text = Object.entries(fill).reduce((all, [name, value]) => all.replaceAll(name, () => value), example.text);
  const run = async (scripts: Scripts = {}) => {
    for (const [name, script] of Object.entries(typeof scripts === "string" ? { [usualMachine]: scripts } : scripts)) {
      await type(machines, name, script);
    }
  };
  await run(example.before);
  if (file) await type(machines, on, `printf %s ${quote(complete(text))} >${file}`);
  else if (printedBy) await type(machines, on, printedBy, { ...example, shown: text });
  else if (!example.skip) {
    const attempt = async () => log(`${on}# ${text}\n${await type(machines, on, text, example)}`);
    await (example.repeat ? repeat(attempt) : attempt());
  }
  await run(example.after);
  await repeat(() => run(example.check));
}

/** @throws the last failure, after the time limit */
async function repeat(attempt: () => Promise<void>): Promise<void> {
  let failure: unknown;
  const works = async () => {
    failure = await attempt().then(
      () => undefined,
      (error: unknown) => error,
    );
    return failure === undefined;
  };
  await until("it works", works, { intervalMs: 1000 }).catch(() => Promise.reject(failure));
}

/** Runs a script in a terminal. @param on a machine, or USER@MACHINE @returns its output @throws Error unless it ends as expected */
async function type(
  machines: Machines,
  on: string,
  script: string,
  { shown = "", status = 0, answers = [], interruptAt }: Partial<PlannedExample> = {},
): Promise<string> {
  const [name, user = "root"] = on.split("@").reverse();
  const replies = new Map([["[y/N]", "y\n"]]);
  for (const [prompt, answer] of answers) replies.set(prompt, await type(machines, on, answer));
  const [program, ...args] = machines[name!]!.command([
    ...["setpriv", `--reuid=${user}`, `--regid=${user}`, "--init-groups", "--reset-env"],
    ...["env", "--chdir", WORK, "SHELL=/bin/bash", "TERM=dumb", "PAGER=cat", "LC_ALL=C.UTF-8"],
    ...[
      "script",
      "--quiet",
      "--return",
      "--command",
      `set -e; stty cols 200; ${SESSION}\n${withOwnDomain(script)}`,
      "/dev/null",
    ],
  ]);
  const terminal = spawn(program!, args, { stdio: ["pipe", "pipe", "inherit"] });
  let output = "";
  let isInterrupted = false;
  terminal.stdout.setEncoding("utf8").on("data", (part: string) => {
    output += part.replaceAll("\r", "");
    for (const [prompt, reply] of replies) {
      if (output.includes(prompt) && replies.delete(prompt)) terminal.stdin.write(reply);
    }
    if (isInterrupted || !interruptAt || !output.includes(interruptAt)) return;
    isInterrupted = missingWords(shown, output).length === 0;
    if (isInterrupted) terminal.stdin.write(CTRL_C);
  });
  const failure = (what: string) => new Error(`${what}:\n${on}# ${script}\n${output}`);
  await once(terminal, "close", { signal: AbortSignal.timeout(COMMAND_LIMIT_MS) }).catch(() => {
    terminal.stdin.end(CTRL_C);
    throw failure("the command does not end");
  });
  if (!isInterrupted && terminal.exitCode !== status) throw failure(`exit status ${terminal.exitCode}`);
  const missing = missingWords(shown, output);
  if (missing.length > 0) throw failure(`the guide shows "${missing.join(" ")}", which is not in the output`);
  return output;
}
