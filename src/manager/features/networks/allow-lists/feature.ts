/** The lists of the clients that may call a service's ports, and of the destinations that its tasks may call. */

import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_PublishMode as PublishMode } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { DatabasePortsService } from "../../../../api/generated/tswarm/v1/database_ports.js";
import { harmful } from "../../../../model/docker/docker-limits.js";
import { internalLabel, type Label, serviceLabel } from "../../../../model/labels/label.js";
import { enforcesAllowLists } from "../../../../model/labels/node-labels.js";
import {
  allowLabelOf,
  hasNameOrGateway,
  listObstacle,
  NAMES_SETTING,
} from "../../../../model/network/allow-list-labels.js";
import {
  ALLOW_FROM_LABEL,
  ALLOW_TO_LABEL,
  allowListOf,
  DEFAULT_CLIENTS_LABEL,
  NODE_ADDRESSES_LABEL,
  PRIVATE_PORTS_LABEL,
  PROXY_PORTS_LABEL,
} from "../../../../model/network/allow-lists.js";
import { isAbout, transportPort } from "../../../../model/network/list-ports.js";
import { listWarnings } from "../../../../model/network/listed-ports.js";
import { serviceName } from "../../../calls/names.js";
import { unaryService } from "../../../calls/unary-service.js";
import { CHOSEN } from "../../../control/hooks.js";
import { serviceOpenings } from "../../../events/service-events.js";
import type { Feature } from "../../../feature.js";
import type { NeededPlugin } from "../../../scheduler/plugins.js";
import { PRESENT_LISTS } from "./assignments.js";
import { checkLists } from "./checks.js";
import {
  DATABASE_PORTS,
  noteDatabasePorts,
  openDatabasePorts,
  privatePortsOnReturn,
  privatePortUses,
} from "./database-ports.js";
import { ListKeeper } from "./list-keeper.js";
import { reviewLists } from "./warnings.js";

const RESERVED = /^(?:com\.)?tswarm[._-]allow/i;
const SET_BY_MANAGERS = { parse: () => "only tswarm sets this label; leave it out" };

const LABELS: readonly Label[] = [
  serviceLabel(ALLOW_FROM_LABEL, "the only clients of the published ports", {
    form: "none, or a list such as 203.0.113.0/24,192.0.2.7:5432",
    restrictsAccess: true,
    reserves: RESERVED,
  }),
  serviceLabel(ALLOW_TO_LABEL, "the only destinations of the tasks outside of their networks", {
    form: "none, or a list such as api.example.com:443, *.example.org, public:443, 10.0.0.0/24:5432/tcp, host-gateway:5432",
    restrictsAccess: true,
    reserves: RESERVED,
  }),
  ...[NODE_ADDRESSES_LABEL, PROXY_PORTS_LABEL, PRIVATE_PORTS_LABEL, DEFAULT_CLIENTS_LABEL].map((name) => ({
    ...internalLabel(name, "service"),
    ...SET_BY_MANAGERS,
  })),
];

export const ALLOW_LISTS: Feature = {
  labels: LABELS,
  use: {
    byService({ spec }) {
      const label = allowLabelOf(spec?.annotations);
      const settings = [label && `the label ${label}`, hasNameOrGateway(spec?.annotations) && NAMES_SETTING];
      return settings.map((what) => (what ? harmful("node", what, "Docker allows all addresses") : false));
    },
    byCluster: privatePortUses,
    onReturn: (host) => [
      ...privatePortsOnReturn(host),
      ...(host.worker ? host.servicesElsewhere.filter(guardsMeshPort) : []).map((service) => ({
        subject: `service ${serviceName(service)}`,
        text: `under Docker, this node will not accept connections on the ports that ${ALLOW_FROM_LABEL} restricts`,
        isRefusal: false,
      })),
    ],
  },
  admission: [{ paths: CHOSEN, check: checkLists }, DATABASE_PORTS],
  reviewDryRun: reviewLists,
  noteDryRun: noteDatabasePorts,
  openings: (changes) => serviceOpenings(changes, listWarnings),
  plugin: neededFilter,
  amendment: PRESENT_LISTS,
  leader: ({ store }) => ({ reconcilers: [new ListKeeper(store)] }),
  rpcs: [
    {
      definition: DatabasePortsService,
      callers: "users",
      reads: ["listOpen"],
      onLeader: (_, context) =>
        unaryService(DatabasePortsService, context, {
          listOpen: () => ({ ports: context.store.view(openDatabasePorts) }),
        }),
    },
  ],
};

/** Where a list cannot hold, the task needs what no node has, and so never runs. */
function neededFilter(task: Task): NeededPlugin | false {
  const label = allowLabelOf(task.serviceAnnotations);
  if (!label) return false;
  const obstacle = listObstacle(task);
  const advice = obstacle
    ? `the label ${label} cannot be enforced ${obstacle}; remove either the label or that setting`
    : `the label ${label} needs a node with tswarm and nf_tables`;
  return {
    type: "Feature",
    name: `allow-lists ${obstacle ?? ""}`.trim(),
    isOn: obstacle ? () => false : enforcesAllowLists,
    advice,
  };
}

function guardsMeshPort({ spec }: Service): boolean {
  const list = allowListOf(ALLOW_FROM_LABEL, spec?.annotations?.labels);
  const ports = spec?.endpoint?.ports ?? [];
  return ports.some((port) => port.publishMode === PublishMode.INGRESS && isAbout(list, transportPort(port)));
}
