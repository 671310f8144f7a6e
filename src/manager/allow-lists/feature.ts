/** The lists of the clients that may call a service's ports, and of the destinations that its tasks may call. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { harmful } from "../../model/docker/docker-limits.js";
import { internalLabel, type Label, serviceLabel } from "../../model/labels/label.js";
import {
  ALLOW_FROM_LABEL,
  ALLOW_TO_LABEL,
  NODE_ADDRESSES_LABEL,
  PROXY_PORTS_LABEL,
} from "../../model/network/allow-lists.js";
import { allowLabelOf, listObstacle } from "../../model/network/task-lists.js";
import type { Feature } from "../feature.js";
import type { NeededPlugin } from "../scheduler/plugins.js";
import { PRESENT_LISTS } from "./assignments.js";
import { ListKeeper } from "./list-keeper.js";

const RESERVED = /^(?:com\.)?tswarm[._-]allow/i;
const SET_BY_MANAGERS = { parse: () => "only tswarm sets it: leave it out" };

const LABELS: readonly Label[] = [
  serviceLabel(ALLOW_FROM_LABEL, "the only clients of the published ports", {
    form: "none, or a list such as 203.0.113.0/24,192.0.2.7:5432",
    restrictsAccess: true,
    reserves: RESERVED,
  }),
  serviceLabel(ALLOW_TO_LABEL, "the only destinations of the tasks outside of their networks", {
    form: "none, or a list such as public:443,10.0.0.0/24:5432/tcp",
    restrictsAccess: true,
    reserves: RESERVED,
  }),
  { ...internalLabel(NODE_ADDRESSES_LABEL, "service"), ...SET_BY_MANAGERS },
  { ...internalLabel(PROXY_PORTS_LABEL, "service"), ...SET_BY_MANAGERS },
];

export const ALLOW_LISTS: Feature = {
  labels: LABELS,
  use: {
    // A manager needs no packet filter of its own for this, so it is not the capability that tasks need.
    capability: "allow-list-labels",
    byService({ spec }) {
      const label = allowLabelOf(spec?.annotations);
      return label && harmful("node", `the label ${label}`, "Docker allows all addresses");
    },
    guardsRollback: true,
  },
  plugin: neededFilter,
  amendment: PRESENT_LISTS,
  leader: ({ store }) => ({ reconcilers: [new ListKeeper(store)] }),
};

/** Where a list cannot hold, the task needs what no node has, and so never runs. */
function neededFilter(task: Task): NeededPlugin | false {
  if (!allowLabelOf(task.serviceAnnotations)) return false;
  const obstacle = listObstacle(task);
  return { type: "Feature", name: obstacle ? `allow-lists ${obstacle}` : "allow-lists", excludesDocker: true };
}
