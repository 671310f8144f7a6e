/** Finds the hosts whose routes lead the packets of tasks astray, as those of a VPN do. This module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_PublishMode as PublishMode } from "../../api/generated/docker/swarmkit/v1/types.js";
import { RouteFault_Kind as Kind } from "../../api/generated/tswarm/v1/network_report.js";
import { hasNativeIpv6 } from "../../model/ports/native-ipv6.js";
import { restrictionOf } from "../../model/ports/publish-label.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { reportsOf } from "../health-reports.js";
import { routesOf, servicesOf } from "../ingress/routes.js";
import { networkedServices } from "../nodes/node-problems.js";
import { distinctSubjects, type Problem, problemAbout } from "../problem.js";
import { nodeArgument, nodeSubject, onHost, readable, serviceSubject, tsctl } from "../wording.js";
import { routeCommand, routeFaultText, routeRemedy } from "./host-route-wording.js";

export function routeFaultProblems(snapshot: ClusterSnapshot): readonly Problem[] {
  return reportsOf(snapshot).flatMap(([node, { network }]) =>
    (network?.routeFaults ?? []).flatMap((fault): Problem | [] => {
      const isIpv6 = fault.address.includes(":");
      const isTotal = fault.kind === Kind.TO_TASKS;
      const local = networkedServices(snapshot, node);
      const isServed = ({ id, spec, endpoint }: Service): boolean =>
        (endpoint?.ports ?? []).some(
          (port) =>
            (port.publishMode !== PublishMode.HOST || local.some((one) => one.id === id)) &&
            // A port on chosen addresses may be meant for the VPN alone.
            (isTotal || !restrictionOf(spec).addressesOf(port)),
        );
      const { all, proxies } = routesOf(snapshot);
      const served = [...snapshot.services.values()]
        .filter((one) => isServed(one) && (!isIpv6 || hasNativeIpv6(one.spec)))
        .concat(proxies.has(node.id) ? servicesOf(all) : []);
      const hurt = [...served.map(serviceSubject), ...(isTotal && !isIpv6 ? local : [])];
      if (!isTotal && hurt.length === 0) return [];
      const command = routeCommand(fault);
      const advice = command
        ? "the effect of the suggested command lasts only until the host restarts"
        : routeRemedy(fault);
      const effect = isTotal
        ? "published ports and its tasks' outbound traffic"
        : "published ports for outside clients";
      return {
        ...problemAbout("node-route", nodeSubject(node), `route${isIpv6 ? "6" : ""}`),
        severity: isTotal && hurt.length > 0 ? "error" : "warning",
        affected: distinctSubjects(hurt),
        summary: `its ${isIpv6 ? "IPv6 " : ""}routes break ${effect}`,
        cause: readable(snapshot, `${routeFaultText(fault)}; ${advice}`),
        command: command ? onHost(node, command) : tsctl("doctor --node", nodeArgument(snapshot, node)),
      };
    }),
  );
}
