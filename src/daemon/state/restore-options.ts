/** Defines the command line of `tswarmd restore`, which reads a file or a backup target. */
import { resolve } from "node:path";
import { type Command, InvalidArgumentError } from "commander";
import { calendarTimeMs } from "../../model/text/calendar-time.js";
import type { RequestedAddresses } from "../addresses/choose.js";
import { hostPort } from "../flag-values.js";

export interface RestoreFlags {
  readonly backup: string;
  /** The file with the key of the backup; "-" for standard input. */
  readonly keyFile: string;
}

export interface TargetRestoreFlags {
  /** The location of the target, as in `backup-target create`. */
  readonly repository: string;
  /** The file with the recovery key; "-" for standard input. */
  readonly keyFile: string;
  readonly envFile: string | undefined;
  /** The paths of files for restic, by their purpose. */
  readonly files: Pairs;
  readonly options: Pairs;
  /** The newest backup up to this time is restored; undefined for the newest of all. */
  readonly atMs: number | undefined;
  readonly addresses: RequestedAddresses;
  /** Present for a copy that runs beside production. */
  readonly rehearsal?: { readonly unlockKeyFile: string | undefined };
}

type Pairs = Readonly<Record<string, string>>;

const COMMON_FLAGS = ["stateDir", "keyFile"];
const TIME = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)?$/;

export function addRestoreFlags(command: Command): void {
  command
    .option("--key-file <file>", "File with the backup key or the recovery key, or '-' for standard input", "-")
    .option("--repository <location>", "Restore from this backup target, as the only manager of the cluster")
    .option("--at <time>", "Use the newest backup up to this time, e.g. 2026-12-20T03:00:00Z", timeMs)
    .option(
      "--rehearsal",
      "Test the restore in an isolated copy of the cluster, which can run while production is running",
    )
    .option(
      "--unlock-key-file <file>",
      "File with the unlock key, for a rehearsal with autolock, or '-' for standard input",
    )
    .option("--env-file <file>", "File with the target's NAME=value lines (default: the environment)")
    .option("--file <purpose=path>", "File that the target needs, e.g. ssh-key=PATH (repeatable)", withPair)
    .option("-o, --option <key=value>", "Extended option of restic (repeatable)", withPair)
    .option("--listen-addr <address:port>", "Address or interface to listen on", hostPort)
    .option(
      "--advertise-addr <address:port>",
      "Address or interface to advertise (default: the address in the backup, or this host's only address)",
      hostPort,
    )
    .option("--data-path-addr <address>", "Address or interface for overlay network traffic");
}

/** Exits with a message of one line when the flags do not fit each other. */
export function readRestoreFlags(
  command: Command,
  backup: string | undefined,
  addresses: RequestedAddresses,
): RestoreFlags | TargetRestoreFlags {
  const flags = command.opts<Readonly<Record<string, unknown>>>();
  const keyFile = String(flags.keyFile);
  if (backup !== undefined) {
    if (flags.repository !== undefined) command.error("error: give a backup file or --repository, not both");
    const extra = command.options.find(
      (option) => !COMMON_FLAGS.includes(option.attributeName()) && flags[option.attributeName()] !== undefined,
    );
    if (extra) command.error(`error: ${extra.long} requires --repository`);
    return { backup: resolve(backup), keyFile };
  }
  if (flags.repository === undefined) command.error("error: missing required argument 'backup', or --repository");
  const unlockKeyFile = flags.unlockKeyFile as string | undefined;
  if (unlockKeyFile !== undefined && !flags.rehearsal)
    command.error(
      'error: --unlock-key-file requires --rehearsal; for a real restore, leave the flag out, and run "tsctl unlock" once tswarmd has started',
    );
  if (unlockKeyFile === "-" && keyFile === "-")
    command.error("error: only one of --key-file and --unlock-key-file can be standard input");
  return {
    repository: String(flags.repository),
    keyFile,
    envFile: flags.envFile as string | undefined,
    files: (flags.file ?? {}) as Pairs,
    options: (flags.option ?? {}) as Pairs,
    atMs: flags.at as number | undefined,
    addresses,
    ...(flags.rehearsal === true && { rehearsal: { unlockKeyFile } }),
  };
}

function withPair(text: string, before: Pairs = {}): Pairs {
  const at = text.indexOf("=");
  if (at < 1) throw new InvalidArgumentError("Must be KEY=VALUE.");
  return { ...before, [text.slice(0, at)]: text.slice(at + 1) };
}

/** Parses a time of RFC 3339; without an offset it is local. */
function timeMs(text: string): number {
  const ms = calendarTimeMs(text.replace(" ", "T"));
  if (TIME.test(text) && !Number.isNaN(ms)) return ms;
  throw new InvalidArgumentError("Must be a time such as 2026-12-20T03:00:00Z.");
}
