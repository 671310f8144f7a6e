/** Keeps the paths of SSH key files in the contexts, so that a person names a key only once. */
import { accessSync, constants, statSync } from "node:fs";
import { resolve } from "node:path";
import { type SshHost, sshUrl } from "../../client/ssh/host.js";
import { UsageError } from "../failure.js";
import type { FlagReader } from "../flag-reader.js";
import type { Context } from "./contexts.js";

export const IDENTITY_FLAG = "-i, --identity-file <path>";
export const IDENTITY_HELP = "Private key for SSH, as for ssh -i; the context remembers its path (repeatable)";

/** Reads --identity-file. ssh would only warn of a missing file, and try other keys. @throws UsageError */
export function readIdentityFiles(flags: FlagReader): readonly string[] {
  return flags.values("--identity-file", (text, flag) => {
    const path = resolve(text);
    try {
      accessSync(path, constants.R_OK);
    } catch (error) {
      const isDenied = (error as NodeJS.ErrnoException).code === "EACCES";
      throw new UsageError(`${flag}: ${isDenied ? "you may not read" : "there is no file"} ${path}`);
    }
    if (!statSync(path).isFile()) throw new UsageError(`${flag}: ${path} is not a file`);
    return path;
  });
}

/** Gives a host the key files of the command line, or else those that the first of the contexts has for it. */
export function withIdentityFiles<Host extends SshHost>(
  host: Host,
  contexts: readonly Context[],
  given: readonly string[] = [],
): Host {
  const saved = contexts.map(({ identityFiles }) => identityFiles?.[sshUrl(host)]).find(Array.isArray);
  const identityFiles = given.length > 0 ? given : saved?.map(String);
  return identityFiles ? { ...host, identityFiles } : host;
}

/** Returns a context's entry for key files with those of some hosts added; nothing if there are none. */
export function identityEntry(old: Context | undefined, hosts: readonly SshHost[]): Pick<Context, "identityFiles"> {
  const added = hosts.flatMap((host) => (host.identityFiles ? [[sshUrl(host), host.identityFiles] as const] : []));
  const identityFiles = { ...old?.identityFiles, ...Object.fromEntries(added) };
  return Object.keys(identityFiles).length > 0 ? { identityFiles } : {};
}
