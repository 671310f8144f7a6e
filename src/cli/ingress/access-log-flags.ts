/** The flags of `tsctl ingress enable` for the access log. */
import type { Command } from "commander";
import type { IngressSettings } from "../../api/generated/tswarm/v1/ingress.js";
import { addSwitch } from "../command-maker.js";
import { UsageError } from "../failure.js";
import type { FlagReader } from "../flag-reader.js";

export function addAccessLogFlags(command: Command): void {
  addSwitch(command, "update", "access-log", 'Record each request on its node, for "tsctl ingress logs"');
  addSwitch(
    command,
    "update",
    "access-log-queries",
    "Like --access-log, but also record query strings, which may contain tokens",
  );
}

/** @throws UsageError */
export function readAccessLogFlags(flags: FlagReader): Partial<IngressSettings> {
  const logsAccess = flags.switched("--access-log");
  const logsQueries = flags.switched("--access-log-queries");
  if (logsQueries && logsAccess === false)
    throw new UsageError("--access-log-queries cannot be combined with --no-access-log");
  return { logsAccess: logsQueries || logsAccess, logsQueries };
}
