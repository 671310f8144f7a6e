import { isIP, SocketAddress } from "node:net";
import type { AccessLogFilter } from "../../api/generated/tswarm/v1/access_log.js";
import type { IngressStatus } from "../../api/generated/tswarm/v1/ingress.js";
import { hostName, parseLine, type RequestLine } from "../../model/ingress/access-log.js";
import { readAccessLogs } from "../../operations/ingress/access-log.js";
import { requireIngress } from "../../operations/ingress/status.js";
import { findNode, findService, nodeName, serviceName } from "../../operations/objects.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { CommandError, ExitCode, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { addGrepFlag, parsePattern } from "../logs/line-search.js";
import { parseSince } from "../logs/since.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { parseWhole } from "../values/amount.js";

const MAX_TAIL = 1_000_000_000;
const TURN_ON = 'turn it on with "tsctl ingress enable --access-log"';

/** Implements `tsctl ingress logs`. */
const ingressLogs: Action = async (invocation) => {
  const { terminal, settings } = invocation;
  const flags = new FlagReader(invocation.flags);
  const filter = readFilter(flags);
  const follows = flags.isSet("--follow");
  const tail = flags.value("--tail", (text, flag) =>
    text === "all" ? undefined : parseWhole(text, flag, 0, MAX_TAIL),
  );
  const since = flags.value("--since", (text, flag) => parseSince(text, flag, terminal.now()));
  const pattern = flags.value("--grep", parsePattern);
  const connection = await invocation.connect();
  const status = await requireIngress(connection);
  const named = await Promise.all(flags.values("--node", nonEmpty).map((name) => findNode(connection, name)));
  const services = await Promise.all(filter.services.map((name) => findService(connection, name)));
  const nodesOf = ({ proxies }: IngressStatus) =>
    named.length > 0 ? named.map((node) => ({ nodeId: node.id, hostname: nodeName(node) || node.id })) : proxies;
  const warn = (text: string) => printWarnings(terminal, [text]);
  if (!status.settings?.isEnabled || !status.settings.logsAccess) {
    // A node keeps its files, and one that is named is asked for them.
    if (follows || named.length === 0) throw new CommandError(`the access log is off: ${TURN_ON}`);
    warn("the access log is off, so only requests from before it was turned off are shown");
  }
  const isJson = settings.format === "json";
  const show = async (texts: readonly string[]) => {
    const shown = texts.flatMap((text) => {
      const line = parseLine(text);
      if (line && "warning" in line) warn(`node ${line.node} at ${line.time}: ${line.warning}`);
      else if (!line) warn("a damaged line is left out");
      else if (!pattern || pattern.test(lineText(line))) return `${visible(isJson ? text : lineText(line))}\n`;
      return [];
    });
    if (shown.length > 0) await terminal.pass(Buffer.from(shown.join("")), "output");
  };
  const isComplete = await readAccessLogs(connection, {
    request: { follows, tail, since, filter: { ...filter, services: services.map(serviceName) } },
    nodes: nodesOf(status),
    nodesNow: () => requireIngress(connection).then(nodesOf),
    show,
    warn,
  });
  return isComplete ? ExitCode.success : ExitCode.failure;
};

/** @throws UsageError */
function readFilter(flags: FlagReader): AccessLogFilter {
  const list = (name: string, form: string, read: (text: string) => string | false) =>
    flags.values(name, (text, flag) => {
      const value = read(text);
      if (value) return value;
      throw new UsageError(`${flag}: ${JSON.stringify(text)} is not ${form}`);
    });
  return {
    hosts: list(
      "--http-host",
      "a host name such as shop.example.com",
      (text) => /^[\w*.-]+$/.test(text) && hostName(text),
    ),
    services: flags.values("--service", nonEmpty),
    clients: list("--client", "an IP address", (address) => {
      return isIP(address) > 0 && new SocketAddress({ address, family: isIP(address) === 4 ? "ipv4" : "ipv6" }).address;
    }),
    statuses: list("--status", "a status such as 404 or 5xx", (text) => /^[1-5](\d\d|xx)$/.test(text) && text),
    paths: list("--path", "a path such as /api", (text) => text.startsWith("/") && text),
    isRefused: flags.isSet("--refused"),
  };
}

/** Formats a line for people. */
export function lineText(line: RequestLine): string {
  const { time, node, client, host, method, path, status, bytes, durationMs, service, cause } = line;
  const words = [time, node, client, status || "-", method, host + path, `${bytes}B`, `${durationMs}ms`, service];
  return [...words, cause && `(${cause})`].filter(Boolean).join(" ");
}

/** Defines `tsctl ingress logs` and its flags. */
export const INGRESS_LOGS_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("-f, --follow", "Follow log output")
      .option("-n, --tail <lines>", "Number of lines to show from the end of each node's log (default: all)")
      .option("--since <time>", "Show requests since a timestamp (2026-01-31T12:00:00Z) or a relative time (10m)")
      .option("--node <node>", "Only requests to this node (repeatable)", repeated)
      .option("--service <service>", "Only requests to this service (repeatable)", repeated)
      .option("--http-host <name>", "Only requests for this host name (repeatable)", repeated)
      .option("--path <prefix>", "Only requests whose path begins with this (repeatable)", repeated)
      .option("--client <address>", "Only requests from this address (repeatable)", repeated)
      .option("--status <status>", "Only responses with this status, such as 404 or 5xx (repeatable)", repeated)
      .option("--refused", "Only requests that the HTTPS proxy itself answered with an error");
    addGrepFlag(command);
  },
  helpText: `
Examples:
  tsctl ingress logs -f --tail 20
  tsctl ingress logs --since 1h --service web --status 5xx`,
  run: ingressLogs,
};
