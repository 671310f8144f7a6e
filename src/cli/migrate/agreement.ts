/** Shows the plan of a move with its findings, and asks whether to begin. */

import { once } from "node:events";
import { isRefusal } from "../../migrate/check/findings.js";
import type { MigrationFolder, MigrationRecord } from "../../migrate/move/move-folder.js";
import type { MoveStrategy } from "../../migrate/move/move-strategy.js";
import { checkStillReady, type PreparedMigration, prepareMigration } from "../../migrate/move/prepare.js";
import { describeStep, otherSide, SIDE_NAMES, stepsOf } from "../../migrate/move/steps.js";
import type { Side } from "../../migrate/survey.js";
import type { ThisHost } from "../../migrate/this-host.js";
import { CommandError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";
import { findingLines } from "./findings-text.js";
import { confirm } from "./questions.js";

export interface Proposal {
  readonly host: ThisHost;
  readonly goal: Side;
  readonly folder: MigrationFolder;
  /** Reaches a cluster of several hosts. */
  readonly strategy: MoveStrategy;
  readonly signal: AbortSignal;
}

/** @throws ClientError when the move is refused or declined; the reason of the signal */
export async function agreedMigration(invocation: Invocation, proposal: Proposal): Promise<MigrationRecord> {
  const { host, strategy, signal } = proposal;
  const interrupted = once(signal, "abort").then(() => Promise.reject(signal.reason));
  try {
    return await Promise.race([ask(invocation, proposal), interrupted]);
  } catch (error) {
    // A move that is under way keeps its temporary manager.
    if (!host.record) printWarnings(invocation.terminal, await strategy.end());
    throw error;
  }
}

async function ask(invocation: Invocation, { host, goal, folder, strategy }: Proposal): Promise<MigrationRecord> {
  const { terminal, flags } = invocation;
  const request = { goal, discardsChanges: flags.discardChanges === true, mayOpenPorts: flags.allowOpenPorts === true };
  const prepared = await prepareMigration(host, request, folder, strategy);
  const { record, findings } = prepared;
  const isRefused = findings.some(isRefusal);
  const lines = isRefused ? findingLines(findings, terminal.columns()) : planLines(host, prepared, terminal.columns());
  terminal.writeError(`${lines.join("\n")}\n\n`);
  if (isRefused) throw new CommandError(`this host cannot move to ${SIDE_NAMES[goal]} now; nothing was changed`);
  if (host.record?.goal !== goal) await confirm(invocation);
  if (!host.record && !record.isOnlyHost) await checkStillReady(host, record, strategy);
  return record;
}

function planLines(host: ThisHost, { record, findings }: PreparedMigration, columns: number): readonly string[] {
  const name = host.daemon!.hostname;
  const from = SIDE_NAMES[otherSide(record.goal)];
  const to = SIDE_NAMES[record.goal];
  const found = findings.length > 0 ? ["", ...findingLines(findings, columns)] : [];
  if (host.record?.goal === record.goal) return [`Continuing the move of ${name} to ${to}.`, ...found];
  if (host.record) return [`The unfinished move of ${name} to ${from} will be reversed.`, ...found];
  const steps = stepsOf(record).map((step, at) => `  ${String(at + 1).padStart(2)}. ${describeStep(step, record)}`);
  return [`${name} will move from ${from} to ${to} in these steps:`, ...steps, ...found];
}
