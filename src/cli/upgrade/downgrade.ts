/** Finds the settings in use that forbid a downgrade, because the older release would ignore them unsafely. */
import { DowngradesService } from "../../api/generated/tswarm/v1/downgrades.js";
import { buildVersion } from "../../host/installation.js";
import { about, type Finding, say } from "../../model/findings/finding.js";
import { type Connection, unlessStatus } from "../../operations/connection.js";
import { Status } from "../../operations/rpc-status.js";
import { compareVersions, releaseOf } from "../../packages/version.js";
import type { UpgradeStep } from "./plan.js";
import { featuresOf } from "./releases.js";

const UNCHECKED =
  "the leader is too old to check backup targets, notifications and the HTTPS proxy for a downgrade; check them yourself, as described in docs/reference/downgrade.md";

/** @throws ClientError */
export async function checkDowngrade(
  connection: Connection,
  steps: readonly UpgradeStep[],
  version: string,
): Promise<{ readonly problems: readonly Finding[]; readonly warnings: readonly string[] }> {
  const isNewer = (has = "") => compareVersions(has, version) > 0;
  const nodeIds = steps
    .filter(({ action, node, host }) => action === "install" && [node.version, host?.facts?.installed].some(isNewer))
    .map(({ node }) => node.id);
  if (nodeIds.length === 0) return { problems: [], warnings: [] };
  const request = { features: featuresOf(version, buildVersion()), nodeIds };
  const answer = await unlessStatus(Status.UNIMPLEMENTED, connection.call(DowngradesService.check, request));
  const settings = answer?.settings ?? [];
  const problems = settings.map(({ serviceName, what, remedy }) => {
    const { error } = about(serviceName === "" ? "cluster" : `service ${serviceName}`);
    return error("unsupported", say`tswarm ${releaseOf(version)} would ignore ${what}`, remedy);
  });
  return { problems, warnings: answer ? [] : [UNCHECKED] };
}
