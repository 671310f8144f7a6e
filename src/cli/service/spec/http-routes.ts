/** Reads the flags that route HTTP requests to a service. They are shorthand for its labels `tswarm.http.*`. */
import type { Command } from "commander";
import {
  HTTP_CERTIFICATE_LABEL,
  HTTP_HOST_LABEL,
  HTTP_LABEL_PREFIX,
  HTTP_PATH_LABEL,
  HTTP_PORT_LABEL,
  HTTP_PROTOCOL_LABEL,
  HTTP_WEIGHT_LABEL,
  HttpLabelError,
  httpRoutingOf,
  parseHost,
  parseHttpRouting,
  parsePath,
} from "../../../model/ingress/http-routes.js";
import { barePath, markedPath } from "../../../model/ingress/route-paths.js";
import { repeated } from "../../command-maker.js";
import { UsageError } from "../../failure.js";
import { type FlagReader, nonEmpty } from "../../flag-reader.js";
import { isAsked, type ListEdit } from "./lists.js";
import { type NamedValues, withChanges } from "./named-values.js";

type FlagsOf = "create" | "update";

export function addHttpFlags(command: Command, of: FlagsOf): void {
  command.optionsGroup("HTTP routes:");
  if (of === "create") {
    command
      .option(
        "--http-host <name>",
        "Route requests for a host name, or a wildcard such as *.example.com (repeatable)",
        repeated,
      )
      .option("--http-path <prefix>", "Route only the paths below a prefix (repeatable; default: /)", repeated);
  } else {
    command
      .option("--http-host-add <name>", "Route requests for a host name or a wildcard (repeatable)", repeated)
      .option(
        "--http-host-rm <name>",
        "Remove a host name; removing the last one removes all routes (repeatable)",
        repeated,
      )
      .option("--http-path-add <prefix>", "Add a path prefix (repeatable)", repeated)
      .option("--http-path-rm <prefix>", "Remove a path prefix (repeatable)", repeated);
  }
  command
    .option("--http-port <port>", "Port on which the tasks listen for the routed requests")
    .option("--http-protocol <protocol>", "Protocol of the tasks (http, https, or h2c for gRPC; default: http)")
    .option(
      "--http-weight <weight>",
      `This service's share of the requests, when several services have the same route (0 to 100${of === "update" ? '; "" for none' : ""})`,
    )
    .option(
      "--http-certificate <source>",
      "Source of the certificates (acme, private, secret:NAME, or none for plain HTTP; default: acme)",
    );
}

/** Reads the flags of this module. @returns a function that applies them to labels; both throw UsageError */
export function readHttpLabels(flags: FlagReader, of: FlagsOf): (labels: NamedValues) => NamedValues {
  const hosts = readListEdit(flags, "--http-host", of, parseHost);
  const paths = readListEdit(flags, "--http-path", of, (text) => barePath(parsePath(text, undefined, "exact")));
  const settings = {
    [HTTP_PORT_LABEL]: flags.value("--http-port", nonEmpty),
    [HTTP_PROTOCOL_LABEL]: flags.value("--http-protocol", nonEmpty),
    [HTTP_WEIGHT_LABEL]: flags.value("--http-weight", (text) => text),
    [HTTP_CERTIFICATE_LABEL]: flags.value("--http-certificate", nonEmpty),
  };
  const hasSettings = isAsked(paths) || Object.values(settings).some((text) => text !== undefined);
  if (!hasSettings && !isAsked(hosts)) return (labels) => labels;
  return (labels) => {
    const routing = httpRoutingOf(labels)?.routes[0];
    const itemsOf = (label: string) => labels[label]?.split(",").map((item) => item.trim()) ?? [];
    const newHosts = edited(routing?.hosts ?? itemsOf(HTTP_HOST_LABEL), hosts, "host");
    if (newHosts.length === 0 && !hasSettings) {
      return Object.fromEntries(Object.entries(labels).filter(([name]) => !name.startsWith(HTTP_LABEL_PREFIX)));
    }
    // A final slash counts only where the paths are not matched by segments.
    const keepsSlash = (labels[`${HTTP_LABEL_PREFIX}path-match`] ?? "segments") !== "segments";
    const spelt = (items: readonly string[]) => items.map((path) => (keepsSlash ? path : markedPath(path, "segments")));
    const pathEdit = { ...paths, add: spelt(paths.add), remove: spelt(paths.remove) };
    const newPaths = edited(routing?.paths.map(barePath) ?? itemsOf(HTTP_PATH_LABEL), pathEdit, "path");
    if (isAsked(paths) && newPaths.length === 0) {
      throw new UsageError(
        "--http-path-rm: cannot remove the last path of the route; to replace the path, add another in the same command; to remove the whole route, remove its hosts with --http-host-rm",
      );
    }
    const changed = withChanges(labels, {
      ...settings,
      [HTTP_HOST_LABEL]: isAsked(hosts) ? newHosts.join(",") : undefined,
      [HTTP_PATH_LABEL]: isAsked(paths) ? newPaths.join(",") : undefined,
    });
    inTermsOfFlags(of === "update" ? "-add" : "", () => parseHttpRouting(changed));
    return changed;
  };
}

function readListEdit(flags: FlagReader, flag: string, of: FlagsOf, parse: (text: string) => string): ListEdit {
  const items = (suffix: string) =>
    flags
      .texts(flag + suffix)
      .flatMap((text) => text.split(","))
      .map((item) => inTermsOfFlags(suffix, () => parse(item.trim())));
  return { flag, add: items(of === "update" ? "-add" : ""), remove: items("-rm") };
}

function edited(current: readonly string[], { flag, add, remove }: ListEdit, what: string): readonly string[] {
  const missing = remove.find((item) => !current.includes(item));
  if (missing !== undefined) throw new UsageError(`${flag}-rm: the service has no ${what} ${missing}`);
  return [...new Set([...current.filter((item) => !remove.includes(item)), ...add])];
}

/** Runs a parser of the labels, and names the flags in its error. @param suffix that of the flags for lists, such as "-add" */
function inTermsOfFlags<T>(suffix: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    if (!(error instanceof HttpLabelError)) throw error;
    const flagOf = (_: string, name: string) => `--http-${name}${name === "host" || name === "path" ? suffix : ""}`;
    throw new UsageError(
      error.message.replace(/^label tswarm\.http\.(host|path|port|protocol|weight|certificate)\b/, flagOf),
    );
  }
}
