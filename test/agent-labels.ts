/** The engine labels by which a test's node passes for one of this build's agents. */
import {
  FEATURES,
  FEATURES_LABEL,
  LEVEL_LABEL,
  LOAD_BALANCER_LABEL,
  PACKET_FILTER_LABEL,
} from "../src/model/labels/node-labels.js";
import { OWN_LEVEL } from "../src/model/nodes/levels.js";

export const AGENT_LABELS: Readonly<Record<string, string>> = {
  [LOAD_BALANCER_LABEL]: "nftables",
  [PACKET_FILTER_LABEL]: "nftables",
  [LEVEL_LABEL]: String(OWN_LEVEL),
  [FEATURES_LABEL]: FEATURES.join(),
};
