/** Implements `tsctl backup verify`, which has a node read all data of a repository. */
import { randomUUID } from "node:crypto";
import { BackupsService, type VerifyBackupsResponse } from "../../api/generated/tswarm/v1/backups.js";
import { damageText, subjectText } from "../../model/backups/health.js";
import { backupCommand } from "../../operations/backups/wording.js";
import { unlessFailed } from "../../operations/failure.js";
import { pollOperation } from "../../operations/volumes/operation-polls.js";
import { progressText } from "../backup-target/run-display.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError } from "../failure.js";
import type { Action, Invocation } from "../invocation.js";
import { printJson } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { followOperation, StepLines, tell } from "../volume/follow-operation.js";
import { addSubjectFlags, subjectOf } from "./subject.js";

const verify: Action = async (invocation) => {
  const { terminal, flags, settings } = invocation;
  const { volume } = subjectOf(invocation);
  const { target, damage } = await readAllData(invocation);
  const what = `the backups of ${subjectText({ volume })} on ${target}`;
  const ids = damage?.snapshotIds ?? [];
  const isRemoved = flags.removeDamaged === true && ids.length > 0;
  if (settings.format === "json") printJson(invocation, { volume, target, damaged: ids, removed: isRemoved });
  if (damage?.remedy || (damage && ids.length > 0 && !isRemoved)) {
    const advice = `a new backup may repair them; to make one, run "${backupCommand({ volume, target })}"`;
    throw new CommandError(`${what} are damaged: ${damageText(damage)}${damage.remedy ? "" : `; ${advice}`}`);
  }
  if (damage) printWarnings(terminal, [isRemoved ? `${damage.cause}; removed: ${ids.join(", ")}` : damageText(damage)]);
  tell(invocation, `${what} ${isRemoved ? "that remain " : ""}can be restored`);
};

/** Ctrl-C and --timeout end the reading. @throws CommandError */
async function readAllData(invocation: Invocation): Promise<VerifyBackupsResponse> {
  const { terminal, flags, settings } = invocation;
  const removesDamaged = flags.removeDamaged === true;
  const request = { ...subjectOf(invocation), id: randomUUID(), removesDamaged, hasBegun: false, ends: false };
  const manager = await invocation.connect();
  const lines = flags.quiet === true ? undefined : new StepLines(terminal);
  const ask = async (connection = manager) => {
    const answer = await connection.call(BackupsService.verifyBackups, request, settings.longTimeoutMs);
    request.hasBegun = answer.nodeName !== "";
    return answer;
  };
  const show = ({ nodeName, progress }: VerifyBackupsResponse) =>
    lines?.show(
      nodeName,
      nodeName ? `reading all data on ${nodeName}${progressText(progress)}` : "waiting for a backup",
    );
  try {
    const first = await ask();
    if (first.isDone) return first;
    return await followOperation(
      invocation,
      manager,
      () => "the backups were not verified",
      (connection, options) =>
        pollOperation(
          options,
          () => ask(connection),
          ({ isDone }) => isDone,
          show,
        ),
    );
  } finally {
    // A node that does not hear of the end stops by itself.
    await unlessFailed(manager.call(BackupsService.verifyBackups, { ...request, hasBegun: true, ends: true }));
  }
}

export const BACKUP_VERIFY_COMMAND: CommandDefinition = {
  configure(command) {
    addSubjectFlags(command)
      .option("--remove-damaged", "Remove the backups that cannot be restored completely")
      .option("-q, --quiet", "Suppress progress output");
  },
  helpText: `
A node reads all data of the backups from the target, while the services run. Exit status 0 means that every backup can be restored.

Examples:
  tsctl backup verify shop_data
  tsctl backup verify --cluster`,
  run: verify,
};
