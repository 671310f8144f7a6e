/** Changes the file of contexts. */

import { accessSync, constants, existsSync, mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { formatSocketAddress, type SshSocket, sshAddress } from "../../client/socket-address.js";
import { type SshHost, sshUrl } from "../../client/ssh/host.js";
import { replaceFileSync } from "../../security/at-rest/replace-file.js";
import { CommandError, UsageError } from "../failure.js";
import {
  type Context,
  type Contexts,
  contextsFile,
  DEFAULT_CONTEXT,
  type Environment,
  readContexts,
} from "./contexts.js";
import { identityEntry } from "./identity-files.js";
import { takeLock } from "./lock.js";

const NAME = /^[a-zA-Z0-9][a-zA-Z0-9_.+-]{0,62}$/;

/** @throws UsageError */
export function checkContextName(name: string): void {
  if (NAME.test(name) && name !== DEFAULT_CONTEXT) return;
  const advice =
    name === DEFAULT_CONTEXT
      ? "the built-in context has that name; choose another name"
      : "use up to 63 letters, digits, dots, _, + and -, and begin with a letter or digit";
  throw new UsageError(`invalid context name "${name}"; ${advice}`);
}

export function sshContext(managers: readonly SshSocket[]): Context {
  const [socket = "", ...fallbacks] = managers.map((manager) => formatSocketAddress(sshAddress([manager])));
  return { socket, fallbacks, ...identityEntry(undefined, managers) };
}

/** Creates or replaces the context for these managers, and makes it the current one. @throws CommandError */
export function saveSshContext(env: Environment, name: string, managers: readonly SshSocket[]): void {
  checkContextName(name);
  changeContexts(env, ({ contexts }) => {
    const nodes = contexts[name]?.nodes;
    const context = { ...sshContext(managers), ...(nodes && { nodes }), ...identityEntry(contexts[name], managers) };
    return { current: name, contexts: { ...contexts, [name]: context } };
  });
}

/** Adds the SSH addresses of nodes, by their IDs, to a context, unless it was removed meanwhile. @throws CommandError */
export function saveNodeHosts(env: Environment, name: string, hosts: readonly (readonly [string, SshHost])[]): void {
  changeContexts(env, (known) => {
    const context = known.contexts[name];
    if (!context) return known;
    const nodes = { ...context.nodes, ...Object.fromEntries(hosts.map(([id, host]) => [id, sshUrl(host)])) };
    const keys = identityEntry(
      context,
      hosts.map(([, host]) => host),
    );
    return { ...known, contexts: { ...known.contexts, [name]: { ...context, nodes, ...keys } } };
  });
}

/** Reads, changes and writes the file while no other command does. @throws CommandError, and what `change` throws */
export function changeContexts(env: Environment, change: (known: Contexts) => Contexts): void {
  const release = withFile(env, (file) => takeLock(`${file}.lock`));
  try {
    writeContexts(env, change(readContexts(env)));
  } finally {
    release();
  }
}

/** Replaces the file atomically, so that it is never written only in part. @throws CommandError */
export function writeContexts(env: Environment, contexts: Contexts): void {
  const text = `${JSON.stringify(contexts, null, 2)}\n`;
  withFile(env, (file) => replaceFileSync(file, text, { temporary: `${file}.${process.pid}` }));
}

/**
 * Lets a command fail before its work, if it could not save a context afterwards. It creates nothing, because the
 * command may still be refused or declined.
 * @throws CommandError
 */
export function checkContextsWritable(env: Environment): void {
  explainingErrors(env, (file) => {
    let folder = dirname(file);
    while (!existsSync(folder) && dirname(folder) !== folder) folder = dirname(folder);
    // The slash makes the check fail for a file.
    accessSync(`${folder}/`, constants.W_OK | constants.X_OK);
  });
}

function withFile<T>(env: Environment, write: (file: string) => T): T {
  return explainingErrors(env, (file) => {
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    return write(file);
  });
}

function explainingErrors<T>(env: Environment, use: (file: string) => T): T {
  const file = contextsFile(env);
  if (file === undefined) throw new CommandError("cannot locate the contexts file; set HOME or TSWARM_CONFIG");
  try {
    return use(file);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === undefined) throw new CommandError(`cannot write the contexts file; ${message}`);
    throw new CommandError(
      `cannot write the contexts file ${file} (${code}); set TSWARM_CONFIG to a folder to which you can write`,
    );
  }
}
