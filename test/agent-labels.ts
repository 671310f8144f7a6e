/** The engine labels by which a test's node passes for one of this build's agents. */

import type { EngineDescription } from "../src/api/generated/docker/swarmkit/v1/types.js";
import { LEVEL_LABEL, LOAD_BALANCER_LABEL, PACKET_FILTER_LABEL } from "../src/model/labels/node-labels.js";
import { OWN_LEVEL, PREVIOUS_RELEASE, releaseOfLevel } from "../src/model/nodes/levels.js";

export const AGENT_LABELS: Readonly<Record<string, string>> = {
  [LOAD_BALANCER_LABEL]: "nftables",
  [PACKET_FILTER_LABEL]: "nftables",
  [LEVEL_LABEL]: String(OWN_LEVEL),
};

/** Returns what an agent reports as its engine: one of this build, of the previous release, or of one before that. */
export function engineOfRelease(
  release: "own" | "previous" | "older",
): Pick<EngineDescription, "engineVersion" | "labels"> {
  if (release === "own") return { engineVersion: releaseOfLevel(OWN_LEVEL), labels: AGENT_LABELS };
  const { [LEVEL_LABEL]: _, ...labels } = AGENT_LABELS;
  return { engineVersion: release === "previous" ? PREVIOUS_RELEASE : "0.6.0", labels };
}
