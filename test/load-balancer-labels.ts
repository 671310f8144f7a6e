/** The engine labels by which agents describe their load balancers. */
import { AGENT_LABELS } from "./agent-labels.js";

export const NFTABLES_AGENT = {
  ...AGENT_LABELS,
  "tswarm.load-balancer.algorithms": "round-robin,source-hash",
};
export const IPVS_AGENT = {
  ...AGENT_LABELS,
  "tswarm.load-balancer": "ipvs",
  "tswarm.load-balancer.algorithms": "round-robin,source-hash,least-connections",
};
