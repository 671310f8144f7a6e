/** The choice of the load balancer for the cluster, and of an algorithm for a service. */

import { harmful } from "../../../../model/docker/docker-limits.js";
import { algorithmOf, LOAD_BALANCING_LABELS } from "../../../../model/network/load-balancing.js";
import { CHOSEN } from "../../../control/hooks.js";
import type { Feature } from "../../../feature.js";
import { checkAlgorithm, checkDriverChoice } from "./checks.js";

export const LOAD_BALANCING: Feature = {
  labels: LOAD_BALANCING_LABELS,
  use: {
    byService: ({ spec }) =>
      algorithmOf(spec) !== "round-robin" &&
      harmful("caller", `the algorithm ${algorithmOf(spec)}`, "Docker's nodes balance by round robin"),
  },
  admission: [{ paths: CHOSEN, check: checkAlgorithm }],
  checkCluster: checkDriverChoice,
};
