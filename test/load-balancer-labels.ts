/** The engine labels by which agents describe their load balancers. */
const CURRENT = { "tswarm.features": "load-balancing" };

export const OLDER_AGENT = { "tswarm.load-balancer": "nftables" };
export const NFTABLES_AGENT = {
  ...CURRENT,
  ...OLDER_AGENT,
  "tswarm.load-balancer.algorithms": "round-robin,source-hash",
};
export const IPVS_AGENT = {
  ...CURRENT,
  "tswarm.load-balancer": "ipvs",
  "tswarm.load-balancer.algorithms": "round-robin,source-hash,least-connections",
};
