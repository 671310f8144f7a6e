/**
 * Implements `tsctl node retire --restore NODE`. It stores no progress: what has been restored, released or freed is no
 * longer the node's, so the same command continues a run that has stopped.
 */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { isDown } from "../../model/nodes/node-state.js";
import { quote } from "../../model/text/shell-quote.js";
import type { Connection } from "../../operations/connection.js";
import { findNode, nodeName } from "../../operations/objects.js";
import { CommandError, DECLINED, DetailedError, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { printChanged } from "../render/list.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { wrap } from "../render/wrap.js";
import { Answers } from "../volume/restore-questions.js";
import { findRestores } from "./retire-backups.js";
import { dataOn } from "./retire-data.js";
import { observeNode } from "./retire-facts.js";
import { checkHostSilent } from "./retire-probes.js";
import { isAccepted, planRecovery, type RecoveryPlan } from "./retire-restore-plan.js";
import { runRecovery } from "./retire-restore-run.js";
import { lossText, recoveryFailure, recoveryText } from "./retire-restore-text.js";

const YES = /^y(es)?$/i;

/** @throws CommandError unless the node is removed, and its services run */
export async function restoreAndRetire(invocation: Invocation, connection: Connection, node: Node): Promise<undefined> {
  const { terminal, flags } = invocation;
  const name = nodeName(node) || node.id;
  const accepted = [...new FlagReader(flags).values("--accept-loss", nonEmpty)];
  checkDown(invocation, node);
  const facts = await observeNode(connection, node);
  await checkHostSilent(connection, node, facts.nodes);
  const data = dataOn(facts);
  const answers = await findRestores(connection, facts, data);
  const first = planRecovery(facts, data, answers, accepted);
  for (const line of recoveryText(node, first, terminal.now())) write(invocation, line, "\n");
  printWarnings(terminal, [
    ...new Set(first.data.flatMap(({ fate, warnings = [] }) => (fate === "restored" ? warnings : []))),
    // An earlier run of the same command may have given it up.
    ...accepted.flatMap((one) =>
      data.some((known) => isAccepted(known, [one]))
        ? []
        : `--accept-loss ${one} has no effect: no volume or path of that name is on ${name}`,
    ),
  ]);
  if (flags.dryRun === true) return;
  if (flags.yes !== true) {
    accepted.push(...(await confirm(invocation, name, first)));
    // The question may have been open for long.
    checkDown(invocation, await findNode(connection, node.id));
    await checkHostSilent(connection, node, facts.nodes);
  }
  const { plan, failures } = await runRecovery(invocation, connection, facts, (failed) =>
    planRecovery(facts, data, new Map([...answers, ...failed]), accepted),
  );
  const failure = recoveryFailure(invocation.args[0]!, plan, failures);
  if (failure) throw failure;
  printChanged(invocation, [{ id: node.id, name }], "name");
}

function checkDown({ args }: Invocation, node: Node): void {
  if (isDown(node)) return;
  throw new DetailedError(
    `${nodeName(node) || node.id} is not down; nothing was changed`,
    ["--restore is for a dead host, and loses what was written after the backups."],
    [["To retire a running node with its present data", `tsctl node retire ${quote(args[0]!)}`]],
  );
}

/** Asks about each loss by itself, and then about the whole plan. @returns the names of the losses that are accepted */
async function confirm(invocation: Invocation, name: string, plan: RecoveryPlan): Promise<readonly string[]> {
  if (!invocation.terminal.input.isTerminal)
    throw new UsageError(
      "nothing was changed, because there is no terminal to ask for confirmation; to go on without asking, add --yes",
    );
  const answers = new Answers(invocation.terminal);
  const agrees = async (question: string): Promise<boolean> => {
    write(invocation, `${question} [y/N]`, "");
    return YES.test(await answers.ask(" "));
  };
  try {
    const accepted: string[] = [];
    // Data that may have a backup is given up only by the flag.
    for (const one of plan.data.filter(({ fate, problem }) => fate === "open" && !problem)) {
      if (await agrees(`${one.name} has no backup. If you accept its loss, ${lossText(one)}. Accept?`))
        accepted.push(one.name);
    }
    if (!(await agrees(`Is ${name} off, and shall the plan be carried out?`))) throw new CommandError(DECLINED);
    return accepted;
  } finally {
    await answers.close();
  }
}

function write({ terminal }: Invocation, text: string, end: string): void {
  terminal.writeError(wrap(visible(text), terminal.columns()).join("\n") + end);
}
