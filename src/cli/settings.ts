import { Command, type Option } from "commander";
import type { TlsSettings } from "../client/rpc/channel.js";
import { formatSocketAddress, type SocketAddress, sshAddress } from "../client/socket-address.js";
import { sshCommand } from "../client/ssh/host.js";
import { DEFAULT_CONTROL_SOCKET, localSockets } from "../model/nodes/local-sockets.js";
import { clientTls } from "./client-certificate.js";
import {
  addressesOf,
  type Context,
  type Contexts,
  contextNamed,
  DEFAULT_CONTEXT,
  readContexts,
  UnusableContextsError,
} from "./context/contexts.js";
import { withIdentityFiles } from "./context/identity-files.js";
import { canLearn, learnedOf } from "./context/learned.js";
import { CommandError, UsageError } from "./failure.js";
import { LeafCommand } from "./leaf-command.js";
import { GLOBAL_HEADING } from "./short-help.js";
import { parseSocketAddress } from "./socket-address.js";
import { oneOf } from "./values/amount.js";
import { readPem } from "./values/bounded-file.js";
import { durationMs, parseDuration } from "./values/duration.js";

/** The settings that the global flags of a command result in. */
export interface Settings {
  readonly socket: SocketAddress;
  /** The credentials that tsctl and a manager on another host present to each other. */
  readonly tls?: TlsSettings | undefined;
  /** The name of the context in use; absent when --socket or a variable has the address. */
  readonly context?: string;
  /** The context in use, if it learns the addresses of its cluster's managers. */
  readonly learner?: Context;
  /** Why the current context is not known. Only a command that needs no cluster can work then. */
  readonly contextError?: UsageError;
  /** The flags as they were typed. */
  readonly given: { readonly socket?: string | undefined; readonly certificate?: string | undefined };
  /** Whether names are shown instead of the ids of other objects. */
  readonly resolveNames: boolean;
  readonly format: "table" | "json";
  /** The template of --format, which is filled in for each row; undefined when --format is not a template. */
  readonly template: string | undefined;
  /** The timeout for one RPC. */
  readonly timeoutMs: number;
  /** The timeout for slow RPCs, such as joining a swarm. */
  readonly longTimeoutMs: number;
  /** The timeout for a service or stack to converge; undefined unless --timeout was given. */
  readonly waitTimeoutMs: number | undefined;
}

/** The default of --timeout, which outlasts a leader election but does not let a script hang on an unresponsive manager. */
const DEFAULT_TIMEOUT = "30s";
/** The default timeout for init, join, leave and backup, which may have to start a manager or write a snapshot. */
const DEFAULT_LONG_TIMEOUT_MS = 120_000;

/**
 * Adds the flags that work before and after a subcommand. They have no default here, so that the place nearest to the
 * subcommand that was typed wins.
 */
export function addGlobalFlags(command: Command): Command {
  // The log commands have Docker's `-n`, which means something else.
  const hasOther = command.options.some(({ short }) => short === "-n");
  // To kill, `-s` is the signal.
  const hasSignal = command.options.some(({ short }) => short === "-s");
  return command
    .optionsGroup(GLOBAL_HEADING)
    .option(
      hasSignal ? "--socket <address>" : "-s, --socket <address>",
      `Manager to connect to: a socket, ssh://USER@HOST or HOST:PORT; separate several with commas (env: TSWARM_HOST; default: ${DEFAULT_CONTROL_SOCKET})`,
    )
    .option("--certificate <file>", "Client certificate for HOST:PORT (env: TSWARM_CERTIFICATE)")
    .option("--context <name>", "Cluster to use, by its context (env: TSWARM_CONTEXT)")
    .option(hasOther ? "--no-resolve" : "-n, --no-resolve", "Do not map IDs to names")
    .option(
      "--format <format>",
      "Output format: table (default) or json; lists, inspect, info and events also take a Go template such as '{{.Name}}'",
    )
    .option(
      "--timeout <duration>",
      `Time limit for each request (default: ${DEFAULT_TIMEOUT}); if you set it, it also limits the wait for a service to converge`,
    )
    .option("--help-all", "Show help with all commands and options")
    .helpOption("-h, --help", "Show help");
}

/** The flags that every command has. */
export const GLOBAL_FLAGS: readonly Option[] = addGlobalFlags(new Command()).options;

/** Reads the global flags of a command and of those above it. @throws UsageError */
export function readSettings(command: Command, env: Readonly<Record<string, string | undefined>>): Settings {
  const given = (name: string): string | undefined => {
    for (let at: Command | null = command; at !== null; at = at.parent) {
      if (at.getOptionValueSource(name) === "cli") return String(at.getOptionValue(name));
    }
    return undefined;
  };
  const asked = given("format") ?? "table";
  // The plain output of `tsctl config` is YAML.
  const format = asked === "yaml" && command.name() === "config" ? "table" : asked;
  const template = format.includes("{{") ? format : undefined;
  if (template !== undefined && !(command instanceof LeafCommand && command.takesTemplates)) {
    throw new UsageError(
      "--format: this command supports only table and json; templates work with lists, inspect, info and events",
    );
  }
  const timeoutFlag = given("timeout");
  const timeoutMs = durationMs(parseDuration(timeoutFlag ?? DEFAULT_TIMEOUT, "--timeout"));
  if (timeoutMs === 0) throw new UsageError("--timeout: must be greater than 0, such as 30s");
  const target = { socket: given("socket"), certificate: given("certificate"), context: given("context") };
  const isAboutContexts = command.parent?.name() === "context";
  // The flags of `context update` are the values to save, and it takes a certificate without an address.
  const saved = isAboutContexts && command.name() === "update" ? target : undefined;
  return {
    // A context whose address is not valid can still be listed, left and removed.
    ...readTarget(
      saved ? { context: DEFAULT_CONTEXT } : target,
      isAboutContexts ? { ...env, TSWARM_CONTEXT: DEFAULT_CONTEXT } : env,
    ),
    ...(saved && { given: saved }),
    resolveNames: given("resolve") !== "false",
    format: template === undefined ? oneOf("table", "json")(format, "--format") : "table",
    template,
    timeoutMs,
    longTimeoutMs: timeoutFlag === undefined ? DEFAULT_LONG_TIMEOUT_MS : timeoutMs,
    waitTimeoutMs: timeoutFlag === undefined ? undefined : timeoutMs,
  };
}

interface Target {
  readonly socket?: string | undefined;
  readonly certificate?: string | undefined;
  readonly context?: string | undefined;
}

/**
 * Finds the manager to connect to: from the flags; else from TSWARM_HOST, or from SWARM_SOCKET, which SwarmKit's swarmctl has too; else from the
 * context that TSWARM_CONTEXT or "context use" names; else it is the manager of this host.
 */
function readTarget(
  { context, ...given }: Target,
  env: Readonly<Record<string, string | undefined>>,
): Pick<Settings, "socket" | "tls" | "given" | "context" | "learner" | "contextError"> {
  if (context !== undefined && given.socket !== undefined) {
    throw new UsageError("--context cannot be combined with --socket");
  }
  const variable = env.TSWARM_HOST ? "TSWARM_HOST" : "SWARM_SOCKET";
  const address = given.socket ?? (context === undefined ? env[variable] || undefined : undefined);
  const file = given.certificate ?? (env.TSWARM_CERTIFICATE || undefined);
  if (address !== undefined) {
    const socket = parseSocketAddress(address, given.socket === undefined ? variable : "--socket");
    if (socket.kind === "ssh" && given.certificate !== undefined) {
      throw new UsageError(
        "--certificate cannot be combined with ssh://; an SSH connection needs no certificate, so omit the flag",
      );
    }
    const source = given.certificate === undefined ? "TSWARM_CERTIFICATE" : "--certificate";
    const tls = file === undefined || socket.kind === "ssh" ? undefined : clientTls(readPem(file, source), file);
    return { socket, tls, given };
  }
  if (given.certificate !== undefined) throw new UsageError("--certificate requires --socket HOST:PORT");
  const local = { socket: parseSocketAddress(DEFAULT_CONTROL_SOCKET, "--socket"), tls: undefined, given };
  if ((context ?? env.TSWARM_CONTEXT) === DEFAULT_CONTEXT) return { ...local, context: DEFAULT_CONTEXT };
  let contexts: Contexts;
  try {
    contexts = readContexts(env);
  } catch (error) {
    if (error instanceof UnusableContextsError) return { ...local, contextError: error };
    throw error;
  }
  const name = context ?? (env.TSWARM_CONTEXT || contexts.current || DEFAULT_CONTEXT);
  const where = context === undefined ? (env.TSWARM_CONTEXT ? "TSWARM_CONTEXT" : "the current context") : "--context";
  const found = contextNamed(contexts, name, where);
  if (!found) return { ...local, context: name };
  const tls = found.certificate === undefined ? undefined : clientTls(found.certificate, `context ${name}`);
  const saved = parseSocketAddress([...addressesOf(found), ...learnedOf(found)].join(","), `context ${name}`);
  const socket = saved.kind === "ssh" ? sshAddress(saved.hosts.map((one) => withIdentityFiles(one, [found]))) : saved;
  return { socket, tls, given, context: name, ...(canLearn(found) && { learner: found }) };
}

/** Returns the socket of this node's daemon, which is beside its manager's. @throws UsageError when the manager is not on this host */
export function nodeSocket(control: SocketAddress): SocketAddress {
  return ownSocket(control, "node");
}

/** Returns the daemon's socket that only gives information about the node. @throws UsageError when the manager is not on this host */
export function infoSocket(control: SocketAddress): SocketAddress {
  return ownSocket(control, "info");
}

/** Returns the path of the daemon's socket for docker and its like. @throws UsageError when the manager is not on this host */
export function dockerSocket(control: SocketAddress): string {
  return ownSocket(control, "docker").path;
}

function ownSocket(control: SocketAddress, name: "node" | "info" | "docker") {
  requireThisNode(control);
  return { kind: "unix", path: localSockets(control.path)[name] } as const;
}

/** Returns whether the address may be that of a node on this machine. */
export function isThisNode(control: SocketAddress): boolean {
  return control.kind === "unix" && process.platform === "linux";
}

/** Refuses a command that works on the host of a node, unless it runs there. @throws CommandError */
export function requireThisNode(control: SocketAddress): asserts control is SocketAddress & { readonly kind: "unix" } {
  if (isThisNode(control)) return;
  if (control.kind === "ssh") {
    const login = sshCommand(control.hosts[0]!);
    throw new UsageError(`this command must be run on the host itself: log in with "${login}", and run it there`);
  }
  if (process.platform !== "linux")
    throw new CommandError(
      "this command works only on the Linux host of a node; log in to that host, and run the command there",
    );
  const text = formatSocketAddress(control);
  throw new UsageError(
    `this command only works on the local node, but ${text} is not a unix socket; omit --socket, or use --context default`,
  );
}
