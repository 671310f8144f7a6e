/**
 * Stores the clusters that a person works with, by names that the person chooses. They are in one file, which holds keys and is accessible only to
 * its owner.
 */
import { accessSync, constants, readFileSync } from "node:fs";
import { join } from "node:path";
import { UsageError } from "../failure.js";

export interface Context {
  /** The address, as it is given to --socket. */
  readonly socket: string;
  /** The addresses of further managers, which are tried in this order. */
  readonly fallbacks?: readonly string[];
  /**
   * The addresses that the cluster has reported for its managers, which are tried after the typed ones. Only a context
   * with a certificate has them, since its root certificates verify the server.
   */
  readonly learned?: readonly string[];
  /** The SSH addresses of the cluster's hosts, workers too, by the IDs of their nodes. `tsctl upgrade` logs in there. */
  readonly nodes?: Readonly<Record<string, string>>;
  /** The paths of the private keys for SSH, by the hosts' SSH addresses. */
  readonly identityFiles?: Readonly<Record<string, readonly string[]>>;
  /** A key, its certificate and the root certificates of the managers, as PEM; absent for sockets of this host. */
  readonly certificate?: string;
}

export interface Contexts {
  /** The name of the context in use; "" for none, which means the manager of this host. */
  readonly current: string;
  readonly contexts: Readonly<Record<string, Context>>;
}

export type Environment = Readonly<Record<string, string | undefined>>;

/** The name of the context for the manager of this host, which needs no entry. */
export const DEFAULT_CONTEXT = "default";
const NONE: Contexts = { current: "", contexts: {} };

/** Reports that the file may have contexts, but cannot be used. */
export class UnusableContextsError extends UsageError {}

/** Returns the path of the file. @returns undefined when the environment defines no home folder */
export function contextsFile({ TSWARM_CONFIG, XDG_CONFIG_HOME, HOME }: Environment): string | undefined {
  const folder = TSWARM_CONFIG || (XDG_CONFIG_HOME ? join(XDG_CONFIG_HOME, "tswarm") : undefined);
  if (folder) return join(folder, "contexts.json");
  return HOME ? join(HOME, ".config", "tswarm", "contexts.json") : undefined;
}

/** Reads the file. @throws UnusableContextsError */
export function readContexts(env: Environment): Contexts {
  const file = contextsFile(env);
  if (file === undefined) return NONE;
  let text: string;
  try {
    text = readFileSync(file, "utf8");
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (["ENOENT", "ENOTDIR"].includes(code) || hasForeignHome(env)) return NONE;
    const advice = code === "EACCES" ? "make the file readable for your user" : "correct that";
    throw new UnusableContextsError(
      `cannot read the contexts file ${file} (${code}); ${advice}, or set TSWARM_CONFIG to another folder`,
    );
  }
  try {
    const { current = "", contexts } = JSON.parse(text) as Partial<Contexts>;
    if (
      typeof current === "string" &&
      contexts &&
      Object.values(contexts).every((context) => addressesOf(context).every((one) => typeof one === "string"))
    )
      return { current, contexts };
  } catch {
    // The error is thrown below.
  }
  throw new UnusableContextsError(
    `${file} is not a valid contexts file; fix or remove the file; if you remove the file, its contexts and certificates are lost`,
  );
}

/** After `su` or `sudo -u`, the variables may still name the folder of another user, whose contexts do not count. */
function hasForeignHome({ TSWARM_CONFIG, XDG_CONFIG_HOME, HOME }: Environment): boolean {
  const home = XDG_CONFIG_HOME || HOME;
  if (TSWARM_CONFIG || !home) return false;
  try {
    accessSync(home, constants.X_OK);
    return false;
  } catch {
    return true;
  }
}

/** Returns the addresses of a context's managers that a person has typed. */
export function addressesOf({ socket, fallbacks = [] }: Context): string[] {
  return [socket, ...fallbacks];
}

/** Finds a context. @throws UsageError when there is none with that name */
export function contextNamed({ contexts }: Contexts, name: string, where: string): Context | undefined {
  if (name === DEFAULT_CONTEXT) return undefined;
  if (Object.hasOwn(contexts, name)) return contexts[name];
  throw new UsageError(`${where}: context ${name} not found; see "tsctl context ls"`);
}
