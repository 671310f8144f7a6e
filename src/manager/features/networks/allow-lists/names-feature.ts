/** Host names and `host-gateway` in a list of destinations. 0.6.0 takes a list that has one for `none`. */
import { harmful } from "../../../../model/docker/docker-limits.js";
import { hasNameOrGateway, NAMES_SETTING } from "../../../../model/network/allow-list-labels.js";
import type { Feature } from "../../../feature.js";

const UNRESTRICTED = harmful("node", NAMES_SETTING, "Docker allows all addresses");

export const ALLOW_LIST_NAMES: Feature = {
  use: {
    capability: "allow-list-names",
    byTask: ({ serviceAnnotations }) => hasNameOrGateway(serviceAnnotations),
    // One-off tasks and pre-start steps follow the list of their service, and no update replaces them.
    ofTask: { what: NAMES_SETTING, remedy: "remove this setting, or wait until the task has ended" },
    excludesDocker: true,
    byService: ({ spec }) => hasNameOrGateway(spec?.annotations) && UNRESTRICTED,
    guardsRollback: true,
  },
};
