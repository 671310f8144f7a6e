/** Says which cluster a command is about to change, for people who work with several. */
import { existsSync } from "node:fs";
import type { Command } from "commander";
import { formatSocketAddress } from "../../client/socket-address.js";
import { DEFAULT_CONTROL_SOCKET } from "../../model/nodes/local-sockets.js";
import { UsageError } from "../failure.js";
import type { Settings } from "../settings.js";
import { DEFAULT_CONTEXT, type Environment, readContexts } from "./contexts.js";

/** The last words of the commands that change nothing. Any other counts as a change, so a new command cannot be forgotten. */
const READING = new Set(
  `ls ps inspect logs history plan runs diff config services stats top why events info version status check members files backups fetch
  convert cronjob-labels doctor names raft wal port port-forward capture docker-context`.split(/\s+/),
);
/** These commands only show something, unless they get a flag or an argument of their own. */
const SHOWING = new Set(["join-token", "unlock-key", "ca", "policy"]);

export function changesCluster(command: Command): boolean {
  const name = command.name();
  const flags = command.opts();
  if (READING.has(name) || flags.dryRun === true) return false;
  if (name === "client-certificate") return command.args.length > 0;
  return !SHOWING.has(name) || flags.rotate === true;
}

/** @returns undefined when there is only one cluster, or when the command line has its address */
export function contextNotice({ context, socket, given }: Settings, env: Environment): string | undefined {
  if (given.socket !== undefined) return undefined;
  const hasDefault = context === DEFAULT_CONTEXT || existsSync(DEFAULT_CONTROL_SOCKET);
  if (savedCount(env) + (hasDefault ? 1 : 0) < 2) return undefined;
  if (context !== undefined) return `using context ${context}`;
  return `using ${formatSocketAddress(socket)} from ${env.TSWARM_HOST ? "TSWARM_HOST" : "SWARM_SOCKET"}`;
}

function savedCount(env: Environment): number {
  try {
    return Object.keys(readContexts(env).contexts).length;
  } catch (error) {
    // A command with an address in its environment works without the file.
    if (error instanceof UsageError) return 0;
    throw error;
  }
}
