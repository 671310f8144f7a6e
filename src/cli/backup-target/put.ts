/** Implements `tsctl backup-target create` and `update`. The leader checks the values, and tries them on the repository. */
import type { Command } from "commander";
import { BackupsService, BackupTarget, type NightlyVolume } from "../../api/generated/tswarm/v1/backups.js";
import { DEFAULT_KEEP, NO_SCHEDULE } from "../../model/backups/labels.js";
import { NIGHTLY_STATE_SCHEDULE } from "../../model/backups/nightly.js";
import { FILE_PURPOSES } from "../../model/backups/repository-settings.js";
import { findBackups, getBackups } from "../../operations/backups/calls.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { printChanged } from "../render/list.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { splitPair } from "../values/pair.js";
import { coverageLines } from "./coverage-text.js";
import { targetNamed } from "./targets.js";

const createTarget: Action = async (invocation) => {
  const name = nonEmpty(invocation.args[0] ?? "", "NAME");
  const target = readChange(new FlagReader(invocation.flags))(BackupTarget.fromPartial({ name }));
  if (target.repository === "") {
    throw new UsageError(
      "--repository is required; specify where to store the backups, as a restic repository such as s3:HOST/BUCKET",
    );
  }
  if (target.passwordSecret === "") {
    throw new UsageError(
      '--password-secret is required; this flag names a secret with the password that encrypts the backups (the recovery key); create a password with "openssl rand -hex 32 > ~/recovery.key", and keep a copy outside the cluster; to store the password for --password-secret backup-key, run "tsctl secret create backup-key ~/recovery.key"',
    );
  }
  // For the leader, an empty schedule of a new target asks for the default.
  const clusterSchedule = invocation.flags.clusterSchedule === "" ? NO_SCHEDULE : target.clusterSchedule;
  const { stored, volumes } = await putTarget(invocation, { ...target, clusterSchedule }, false);
  if (stored.isReadOnly) return;
  const key = `keep a copy of the recovery key (secret ${target.passwordSecret}) outside the cluster; without that key, no backup can be restored after the cluster is lost`;
  printLines(invocation, [key, ...coverageLines(stored, volumes)]);
};

const updateTarget: Action = async (invocation) => {
  const change = readChange(new FlagReader(invocation.flags));
  const before = targetNamed(await getBackups(await invocation.connect()), invocation.args[0] ?? "");
  const { stored, volumes } = await putTarget(invocation, change(before), true);
  if (stored.isNightly && !before.isNightly) printLines(invocation, coverageLines(stored, volumes));
};

function printLines({ terminal }: Invocation, lines: readonly string[]): void {
  terminal.writeError(lines.map((line) => `${visible(line)}\n`).join(""));
}

interface PutResult {
  /** With the defaults that the leader has added. */
  readonly stored: BackupTarget;
  readonly volumes: readonly NightlyVolume[];
}

async function putTarget(invocation: Invocation, target: BackupTarget, isUpdate: boolean): Promise<PutResult> {
  const connection = await invocation.connect();
  const call = connection.call(BackupsService.putTarget, { target, isUpdate }, invocation.settings.longTimeoutMs);
  const { warnings, nightlyVolumes } = await call;
  printWarnings(invocation.terminal, warnings);
  printChanged(invocation, [{ id: target.name, name: target.name }], "name");
  const stored = (await findBackups(connection))?.targets.find(({ name }) => name === target.name);
  return { stored: stored ?? target, volumes: nightlyVolumes };
}

const FILE_SECRET_FORM = `PURPOSE=SECRET, such as ca-cert=my-secret; PURPOSE is what restic uses the secret for, and is one of ${Object.keys(FILE_PURPOSES).join(", ")}`;

/** Reads all flags before anything is sent. @throws UsageError */
function readChange(flags: FlagReader): (target: BackupTarget) => BackupTarget {
  const text = (flag: string) => flags.value(flag, (value) => value);
  const [repository, passwordSecret] = ["--repository", "--password-secret"].map((flag) => flags.value(flag, nonEmpty));
  const isReadOnly = flags.switched("--read-only");
  const takesOver = flags.isSet("--take-over") || undefined;
  if (isReadOnly && takesOver) throw new UsageError("--read-only cannot be combined with --take-over");
  const changeFiles = readMapChange(flags, "--file-secret", FILE_SECRET_FORM);
  const changeOptions = readMapChange(flags, "--option", "KEY=VALUE");
  return (target) => ({
    name: target.name,
    repository: repository ?? target.repository,
    passwordSecret: passwordSecret ?? target.passwordSecret,
    environmentSecret: text("--env-secret") ?? target.environmentSecret,
    fileSecrets: changeFiles(target.fileSecrets),
    options: changeOptions(target.options),
    clusterSchedule: text("--cluster-schedule") ?? target.clusterSchedule,
    timeZone: text("--time-zone") ?? target.timeZone,
    clusterKeep: text("--cluster-keep") ?? target.clusterKeep,
    isReadOnly,
    isNightly: flags.switched("--nightly"),
    takesOver,
  });
}

type Pairs = Record<string, string>;

/** Reads a repeatable flag of pairs, and its counterpart with -rm. */
function readMapChange(flags: FlagReader, flag: string, form: string): (stored: Pairs) => Pairs {
  const added = new Map<string, string>();
  for (const text of flags.texts(flag)) {
    const [key, value] = splitPair(text);
    if (key === "" || !value) throw new UsageError(`${flag}: "${text}" does not have the form ${form}`);
    if (added.has(key)) throw new UsageError(`${flag}: ${key} is specified twice`);
    added.set(key, value);
  }
  const removed = flags.values(`${flag}-rm`, nonEmpty);
  return (stored) => {
    const absent = removed.find((key) => !Object.hasOwn(stored, key));
    if (absent !== undefined) throw new UsageError(`${flag}-rm: the target has no ${absent}`);
    return Object.fromEntries([...Object.entries(stored).filter(([key]) => !removed.includes(key)), ...added]);
  };
}

function addTargetFlags(command: Command): Command {
  return command
    .option("--repository <location>", "Location of the repositories, in restic's syntax")
    .option("--password-secret <secret>", "Secret with the recovery key")
    .option("--env-secret <secret>", "Secret with NAME=value lines for restic's environment")
    .option(
      "--file-secret <purpose=secret>",
      `Give restic a secret as one of these files: ${Object.keys(FILE_PURPOSES).join(", ")} (repeatable)`,
      repeated,
    )
    .option("-o, --option <key=value>", "Set an extended option of restic (repeatable)", repeated)
    .option(
      "--nightly",
      "Back up the pinned volumes that have no schedule here each night (the default for the first writable target)",
    )
    .option("--no-nightly", "Back up only what has a schedule")
    .option(
      "--cluster-schedule <cron>",
      `When to back up the cluster's state, or ${NO_SCHEDULE} (default: "${NIGHTLY_STATE_SCHEDULE}" with --nightly, otherwise ${NO_SCHEDULE})`,
    )
    .option("--time-zone <zone>", "Time zone of that schedule, and of the nightly backups (default: UTC)")
    .option("--cluster-keep <rules>", `Which backups of the cluster's state to keep, or all (default: ${DEFAULT_KEEP})`)
    .option(
      "--read-only",
      "Only list, verify and restore backups (the default if the location has backups of another cluster)",
    )
    .option("--no-read-only", "Write backups to the location, even if another cluster also uses it")
    .option(
      "--take-over",
      "Make this cluster the owner of another cluster's backups at the location, when it replaces that cluster",
    );
}

/** Defines `tsctl backup-target create` and its flags. */
export const TARGET_CREATE_COMMAND: CommandDefinition = {
  configure: addTargetFlags,
  helpText: `
Each volume, and the cluster's state, gets a restic repository of its own below the location, with a password that is derived from the recovery key. Keep a copy of that key outside the cluster.

Example:
  openssl rand -hex 32 > ~/recovery.key
  tsctl secret create recovery-key ~/recovery.key
  tsctl secret create s3-keys s3.env
  tsctl backup-target create offsite --repository s3:s3.example.com/shop \\
    --password-secret recovery-key --env-secret s3-keys`,
  run: createTarget,
};

/** Defines `tsctl backup-target update` and its flags. */
export const TARGET_UPDATE_COMMAND: CommandDefinition = {
  configure(command) {
    addTargetFlags(command)
      .option("--file-secret-rm <purpose>", "Remove a file that was set with --file-secret (repeatable)", repeated)
      .option("--option-rm <key>", "Remove an option (repeatable)", repeated);
  },
  run: updateTarget,
};
