import { Command, type Option } from "commander";
import type { TlsSettings } from "../client/rpc/channel.js";
import { formatSocketAddress, type SocketAddress } from "../client/socket-address.js";
import { DEFAULT_CONTROL_SOCKET, localSockets } from "../model/local-sockets.js";
import { clientTls } from "./client-certificate.js";
import { contextNamed, DEFAULT_CONTEXT, readContexts } from "./context/contexts.js";
import { UsageError } from "./failure.js";
import { LeafCommand } from "./leaf-command.js";
import { parseSocketAddress } from "./socket-address.js";
import { oneOf } from "./values/amount.js";
import { readPem } from "./values/bounded-file.js";
import { durationMs, parseDuration } from "./values/duration.js";

/** The settings that the global flags of a command result in. */
export interface Settings {
  readonly socket: SocketAddress;
  /** The credentials that tsctl and a manager on another host present to each other. */
  readonly tls?: TlsSettings | undefined;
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
  return command
    .optionsGroup("Global options:")
    .option(
      "-s, --socket <address>",
      `the manager's control socket, or HOST:PORT (TSWARM_HOST; default ${DEFAULT_CONTROL_SOCKET})`,
    )
    .option("--certificate <file>", "with HOST:PORT: a file of tsctl cluster client-certificate (TSWARM_CERTIFICATE)")
    .option("--context <name>", "the cluster of that name, see tsctl context (TSWARM_CONTEXT)")
    .option(hasOther ? "--no-resolve" : "-n, --no-resolve", "show ids of other objects instead of their names")
    .option(
      "--format <format>",
      "table or json; of lists, inspect and info also a template such as '{{.Name}}' (default table)",
    )
    .option(
      "--timeout <duration>",
      `longest wait for one answer (default ${DEFAULT_TIMEOUT}), and for a service to converge`,
    )
    .helpOption("-h, --help", "show help");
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
  const format = given("format") ?? "table";
  const template = format.includes("{{") ? format : undefined;
  if (template !== undefined && !(command instanceof LeafCommand && command.takesTemplates)) {
    throw new UsageError(
      "--format: only lists, inspect, info and events take a template; this command has table and json",
    );
  }
  const timeoutFlag = given("timeout");
  const timeoutMs = durationMs(parseDuration(timeoutFlag ?? DEFAULT_TIMEOUT, "--timeout"));
  if (timeoutMs === 0) throw new UsageError("--timeout: 0 leaves no time for an answer: write a duration such as 30s");
  return {
    ...readTarget({ socket: given("socket"), certificate: given("certificate"), context: given("context") }, env),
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
): Pick<Settings, "socket" | "tls" | "given"> {
  if (context !== undefined && given.socket !== undefined) {
    throw new UsageError("--context and --socket both say where to go: leave one out");
  }
  const variable = env.TSWARM_HOST ? "TSWARM_HOST" : "SWARM_SOCKET";
  const address = given.socket ?? (context === undefined ? env[variable] || undefined : undefined);
  const file = given.certificate ?? (env.TSWARM_CERTIFICATE || undefined);
  if (address !== undefined) {
    const socket = parseSocketAddress(address, given.socket === undefined ? variable : "--socket");
    const tls = file === undefined ? undefined : clientTls(readPem(file, "--certificate"), file);
    return { socket, tls, given };
  }
  if (given.certificate !== undefined) throw new UsageError("--certificate goes with --socket HOST:PORT");
  const contexts = readContexts(env);
  const name = context ?? (env.TSWARM_CONTEXT || contexts.current || DEFAULT_CONTEXT);
  const where = context === undefined ? (env.TSWARM_CONTEXT ? "TSWARM_CONTEXT" : "the context in use") : "--context";
  const found = contextNamed(contexts, name, where);
  if (!found) return { socket: parseSocketAddress(DEFAULT_CONTROL_SOCKET, "--socket"), tls: undefined, given };
  const tls = found.certificate === undefined ? undefined : clientTls(found.certificate, `the context ${name}`);
  return { socket: parseSocketAddress(found.socket, `the context ${name}`), tls, given };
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
  if (control.kind === "unix") return { kind: "unix", path: localSockets(control.path)[name] } as const;
  const text = formatSocketAddress(control);
  throw new UsageError(
    `this concerns the node that tsctl runs on, and ${text} is no unix socket: leave out --socket, or go by --context default`,
  );
}
