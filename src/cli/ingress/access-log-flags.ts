/** The flags of `tsctl ingress enable` for the access log. */
import type { Command } from "commander";
import type { IngressSettings } from "../../api/generated/tswarm/v1/ingress.js";
import { hasFeature } from "../../model/labels/node-labels.js";
import type { Connection } from "../../operations/connection.js";
import { requireIngress } from "../../operations/ingress/status.js";
import { nodeList } from "../../operations/name-list.js";
import { listNodes, nodeName } from "../../operations/objects.js";
import { addSwitch } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import type { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";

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

/** Says where the access log that was just turned on is not written. @throws CommandError */
export async function checkAccessLog({ terminal }: Invocation, connection: Connection): Promise<void> {
  const { settings, proxies } = await requireIngress(connection);
  if (!settings?.logsAccess) {
    throw new CommandError(
      "the access log is still off, because the leading manager runs an earlier release of tswarm; upgrade all managers, then run this command again",
    );
  }
  const older = (await listNodes(connection)).filter(
    ({ id, description }) => proxies.some(({ nodeId }) => nodeId === id) && !hasFeature(description, "route-rules"),
  );
  if (older.length === 0) return;
  printWarnings(terminal, [
    `no access log is written on ${nodeList(older.map(nodeName))}, where tswarm is too old for the access log; to upgrade the cluster, run "tsctl upgrade"`,
  ]);
}
