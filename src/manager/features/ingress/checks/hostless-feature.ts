/** The route check of a service without a route. An older leader or agent cannot read its labels. */
import { harmful } from "../../../../model/docker/docker-limits.js";
import { HTTP_CHECK_LABEL, hasHostlessCheck } from "../../../../model/ingress/http-routes.js";
import { routeCapabilityOf } from "../../../../model/ingress/http-targets.js";
import type { Feature } from "../../../feature.js";

const UNCHECKED = harmful("node", `the label ${HTTP_CHECK_LABEL} without a host`, "Docker asks no task for a page");

export const HOSTLESS_CHECKS: Feature = {
  use: {
    capability: "hostless-checks",
    byTask: (task) => routeCapabilityOf(task) === "hostless-checks",
    excludesDocker: true,
    byService: ({ spec }) => hasHostlessCheck(spec?.annotations?.labels) && UNCHECKED,
    // An older leader would let a broken version replace one that works.
    guardsRollback: true,
  },
};
