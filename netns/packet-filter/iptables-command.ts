/** Runs the iptables programs of one flavour. A child process starts in the network namespace of the thread that starts it. */
import { spawnSync } from "node:child_process";
import { accessSync, constants } from "node:fs";
import { delimiter, join } from "node:path";
import { PacketFilterError } from "./rules.js";

export type IptablesFlavour = "nft" | "legacy";

export interface IptablesCommands {
  readonly flavour: IptablesFlavour;
  /** File names or paths of `…-save` and `…-restore` by address family. */
  readonly save: Readonly<Record<"ip" | "ip6", string>>;
  readonly restore: Readonly<Record<"ip" | "ip6", string>>;
}

/** Timeout of an iptables program: it leaves time for a large ruleset after the longest wait for the lock, yet frees the thread from a hung one. */
const COMMAND_TIMEOUT_MS = 30_000;
/**
 * How long to wait for the lock of the legacy flavour, which another writer may hold. It is well below the program's timeout, so that
 * iptables itself reports the contention.
 */
const LOCK_WAIT_SECONDS = 10;
/** Length at which error messages are truncated: the nft flavour repeats one error for every line that follows from it. */
const MAX_MESSAGE_CHARACTERS = 300;
/** Limit of a program's output. `iptables-save` prints the rules of every program on the host, which can far exceed Node's default of 1 MiB. */
const MAX_OUTPUT_BYTES = 256 * 1024 * 1024;

/**
 * Looks for a flavour's programs on PATH, first by their own names and then behind the plain ones.
 * @returns the programs, or the reason why they cannot be used
 */
export function findIptables(flavour: IptablesFlavour, path = process.env.PATH ?? ""): IptablesCommands | string {
  const named = commandsNamed(flavour, `tables-${flavour}`);
  if (onPath(named.restore.ip, path)) return named;
  if (!onPath("iptables-restore", path)) return `neither ${named.restore.ip} nor iptables-restore is on PATH`;
  const version = run("iptables-restore", ["--version"]);
  const plain: IptablesFlavour = version.includes("nf_tables") ? "nft" : "legacy";
  if (plain !== flavour) return `${named.restore.ip} is not on PATH, and iptables-restore is ${version.trim()}`;
  return commandsNamed(flavour, "tables");
}

function commandsNamed(flavour: IptablesFlavour, stem: string): IptablesCommands {
  return {
    flavour,
    save: { ip: `ip${stem}-save`, ip6: `ip6${stem}-save` },
    restore: { ip: `ip${stem}-restore`, ip6: `ip6${stem}-restore` },
  };
}

function onPath(file: string, path: string): boolean {
  return path.split(delimiter).some((folder) => {
    try {
      accessSync(join(folder, file), constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}

/**
 * Runs `…-save`.
 * @param table the only table to print; all tables when absent
 * @returns the output of the program
 * @throws PacketFilterError
 */
export function saveTables(commands: IptablesCommands, family: "ip" | "ip6", table?: string): string {
  return run(commands.save[family], table === undefined ? [] : ["-t", table]);
}

/**
 * Runs `…-restore` with `input`, which changes each of its tables atomically.
 * @throws PacketFilterError with the line that was refused
 */
export function restoreTables(commands: IptablesCommands, family: "ip" | "ip6", input: string): void {
  run(commands.restore[family], ["--noflush", "-w", String(LOCK_WAIT_SECONDS)], input);
}

function run(file: string, args: readonly string[], input?: string): string {
  const result = spawnSync(file, args, {
    encoding: "utf8",
    timeout: COMMAND_TIMEOUT_MS,
    maxBuffer: MAX_OUTPUT_BYTES,
    ...(input === undefined ? {} : { input }),
    stdio: [input === undefined ? "ignore" : "pipe", "pipe", "pipe"],
  });
  const command = [file, ...args].join(" ");
  // A program that exits before it has read its input gives the reason in its exit status; the broken pipe is only a consequence.
  const hasEnded = result.status !== null && result.status !== 0;
  if (result.error && !hasEnded)
    throw new PacketFilterError(`${command}: ${result.error.message}`, { cause: result.error });
  if (result.status !== 0) {
    const outcome = result.status === null ? `killed by ${result.signal}` : `exit status ${result.status}`;
    const stderr = result.stderr.trim();
    throw new PacketFilterError(`${command}: ${outcome}: ${inOneLine(stderr)}${refusedLine(stderr, input)}`);
  }
  return result.stdout;
}

function inOneLine(stderr: string): string {
  if (stderr === "") return "no message";
  const line = stderr.replaceAll(/\s+/g, " ");
  return line.length > MAX_MESSAGE_CHARACTERS ? `${line.slice(0, MAX_MESSAGE_CHARACTERS)}…` : line;
}

/** Quotes the refused line, because `iptables-restore: line 7 failed` says little without it. */
function refusedLine(stderr: string, input: string | undefined): string {
  const number = /line:? (\d+)/.exec(stderr)?.[1];
  const line = number === undefined ? undefined : input?.split("\n")[Number(number) - 1];
  return line ? ` (${line})` : "";
}
