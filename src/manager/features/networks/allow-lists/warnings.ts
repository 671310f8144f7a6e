/** Finds what a list leaves open or closes, as far as only the leader knows. The module is pure. */
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { hasSameHttpLabels, serviceRouting } from "../../../../model/ingress/http-routes.js";
import { isTswarmAgent } from "../../../../model/labels/node-labels.js";
import { rangeAround } from "../../../../model/network/address.js";
import { changedList } from "../../../../model/network/allow-list-labels.js";
import { ALLOW_FROM_LABEL } from "../../../../model/network/allow-lists.js";
import { newlyAllowed } from "../../../../model/network/list-widening.js";
import { newlyListedPorts, portsText } from "../../../../model/network/listed-ports.js";
import { hostnamesText } from "../../../../model/network/load-balancing.js";
import { newWildcardWarning, overlayServersWarning } from "../../../../model/network/name-warnings.js";
import { portKey } from "../../../../model/ports/publish-label.js";
import { serviceNetworks } from "../../../../model/service-spec.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import { hostnameOf } from "../../../calls/names.js";
import type { DryRun, ServiceWrite } from "../../../control/hooks.js";
import { isOnNode, isWanted } from "../../../task-rules/task-life.js";
import { routeTable } from "../../ingress/route-table.js";
import { lacksLists } from "./assignments.js";
import { followers } from "./sources.js";

export function reviewLists({ writes, before, read }: DryRun): readonly string[] {
  return writes.flatMap((write) =>
    [
      ...takenPorts(write, before),
      ...openRoute(write, read),
      ...absentNodes(write, read),
      ...closingNodes(write, read),
      ...overlayServers(write, read),
      ...newWildcard(write, before),
    ].map((text) => `service ${write.spec.annotations?.name}: ${text}`),
  );
}

function overlayServers({ spec, stored }: ServiceWrite, read: StoreReader): readonly string[] {
  const warningOf = (one: ServiceSpec | undefined): string | undefined => {
    const subnets = serviceNetworks(one).flatMap(({ target }) => {
      const network = read.get("network", target) ?? read.find("network", "name", nameKey(target))[0];
      // A network that the same deployment creates has only the subnets that it states.
      const configs = (network?.ipam ?? network?.spec?.ipam)?.configs ?? [];
      return configs.flatMap(({ subnet }) => rangeAround(subnet) ?? []);
    });
    return overlayServersWarning(one, subnets);
  };
  const text = warningOf(spec);
  return text === undefined || warningOf(stored?.spec) !== undefined ? [] : [text];
}

function newWildcard({ spec, stored }: ServiceWrite, before: StoreReader): readonly string[] {
  const text = newWildcardWarning(stored?.spec, spec);
  return text && followers(stored!, before).some((task) => isOnNode(task) && isWanted(task)) ? [text] : [];
}

/** The tasks and ports of a node whose daemon is away may go on serving. */
function absentNodes({ spec, stored }: ServiceWrite, read: StoreReader): readonly string[] {
  const label = stored && changedList(stored.spec, spec);
  const [first, ...more] = label ? read.all("node").filter(({ status }) => status?.state === NodeState.DOWN) : [];
  if (!first) return [];
  const nodes = `node ${hostnameOf(first)}${more.length > 0 ? ` and ${more.length} more` : ""}`;
  return [
    `the new value of the label ${label} is not yet enforced on ${nodes}, which ${more.length > 0 ? "are" : "is"} down; a node applies the new value when its tswarmd is connected again`,
  ];
}

/** A node that cannot enforce a list does not open the list's ports, not even to the clients in it. */
function closingNodes({ spec, stored }: ServiceWrite, read: StoreReader): readonly string[] {
  const ports = newlyListedPorts(stored?.spec, spec);
  const lacking = ports.length > 0 ? read.all("node").filter(lacksLists) : [];
  const byRemedy = Map.groupBy(lacking, ({ description }) =>
    isTswarmAgent(description)
      ? "to enforce the label, a node needs nf_tables"
      : 'to enforce the label, a node needs tswarm; run "tsctl migrate host" there',
  );
  return [...byRemedy].map(
    ([remedy, nodes]) =>
      `${nodes.length === 1 ? "node" : "nodes"} ${hostnamesText(nodes)} cannot enforce label ${ALLOW_FROM_LABEL}, and will refuse even the allowed clients on ${portsText(ports)}; ${remedy}`,
  );
}

/** A service takes the ports of another one when it is renamed. */
function takenPorts({ serviceId, spec, stored }: ServiceWrite, before: StoreReader): readonly string[] {
  const known = new Set(stored?.spec?.endpoint?.ports.map(portKey));
  const added = spec.endpoint?.ports.filter((port) => port.publishedPort > 0 && !known.has(portKey(port))) ?? [];
  if (added.length === 0) return [];
  return before.all("service").flatMap(({ id, spec: held }) => {
    if (id === serviceId || held?.annotations?.labels[ALLOW_FROM_LABEL] === undefined) return [];
    const keys = new Set(held.endpoint?.ports.map(portKey));
    const endpoint = { ...spec.endpoint!, ports: added.filter((port) => keys.has(portKey(port))) };
    const text = newlyAllowed(ALLOW_FROM_LABEL, held, { ...spec, endpoint });
    return text
      ? `${text} when this service takes the port over from service ${held.annotations.name}; to keep the port restricted, give this service the label ${ALLOW_FROM_LABEL} of service ${held.annotations.name}`
      : [];
  });
}

function openRoute({ serviceId, spec, stored }: ServiceWrite, read: StoreReader): readonly string[] {
  const [had, has] = [stored?.spec, spec].map((one) => one?.annotations?.labels);
  if (has?.[ALLOW_FROM_LABEL] === undefined || !serviceRouting(spec)) return [];
  if (had?.[ALLOW_FROM_LABEL] === has[ALLOW_FROM_LABEL] && hasSameHttpLabels(had, has)) return [];
  const route = routeTable(read).routes.find(({ shares }) =>
    shares.some(
      ({ serviceId: id, rules }) => id === serviceId && !rules?.allowed.length && !rules?.denies && !rules?.redirect,
    ),
  );
  if (!route) return [];
  return [
    `label ${ALLOW_FROM_LABEL} does not apply to route ${route.host}${route.path}, so the HTTPS proxy admits clients from every address; ` +
      "to restrict the route too, list the allowed addresses in the label tswarm.http.allow",
  ];
}
