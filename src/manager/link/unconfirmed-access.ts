/** Finds the nodes that still answer, and have not confirmed the present restrictions of some services. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_PublishMode as PublishMode } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { ListUnconfirmedResponse } from "../../api/generated/tswarm/v1/link.js";
import { ALLOW_TO_LABEL } from "../../model/network/allow-lists.js";
import type { Store } from "../../store/store.js";
import type { StoreReader } from "../../store/tables.js";
import { hostnameOf, serviceName } from "../calls/names.js";
import type { LinkService } from "./link-service.js";
import { mayRun } from "./node-scope.js";

const ANSWER_TIMEOUT_MS = 5000;

export async function unconfirmedAccess(
  store: Store,
  links: LinkService,
  serviceIds: readonly string[],
): Promise<ListUnconfirmedResponse> {
  links.flush();
  // A node applies the assignments that it has received before it answers an inspection.
  const answers = (nodeId: string, serviceId: string): Promise<boolean> =>
    links.observe(nodeId, { requestId: 0, networkId: "", serviceId, wantsSummary: true }, ANSWER_TIMEOUT_MS).then(
      ({ error }) => error === "",
      () => false,
    );
  const asked = store.view((read) => {
    const nodes = read.all("node").filter(({ id }) => links.mayAnswer(id));
    const services = [...new Set(serviceIds)].flatMap((id) => read.get("service", id) ?? []);
    return services.flatMap((service) => {
      const withTasks = nodesWithRestrictedTasks(service, read);
      return nodes.map(async (node) => {
        const isConfirmed =
          !links.hasMissedLimits(node.id, service.id) &&
          (!withTasks.has(node.id) || (await answers(node.id, service.id)));
        const isLinked = links.isLinked(node.id);
        return isConfirmed ? [] : { serviceName: serviceName(service), hostname: hostnameOf(node), isLinked };
      });
    });
  });
  return { entries: (await Promise.all(asked)).flat() };
}

/** The restrictions of destinations and of ports in host mode come with the tasks, which no node acknowledges. */
function nodesWithRestrictedTasks({ id, spec }: Service, read: StoreReader): ReadonlySet<string> {
  const isRestricted =
    spec?.annotations?.labels[ALLOW_TO_LABEL] !== undefined ||
    spec?.endpoint?.ports.some(({ publishMode }) => publishMode === PublishMode.HOST);
  const tasks = isRestricted ? read.find("task", "service", id).filter(mayRun) : [];
  return new Set(tasks.map(({ nodeId }) => nodeId));
}
