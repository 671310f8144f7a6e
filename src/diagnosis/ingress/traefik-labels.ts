/** Finds services that still have Traefik's labels and no route, although no Traefik runs. This module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { HTTP_HOST_LABEL } from "../../model/ingress/http-routes.js";
import { isJob } from "../../model/service-spec.js";
import { isTraefikImage, readBoolean, readConfig, sourceOfSpec } from "../../model/traefik/config.js";
import { readRule } from "../../model/traefik/rule.js";
import { containerOf } from "../../model/workload.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { wantedTasksOf } from "../facts.js";
import type { Problem } from "../problem.js";
import { readable, serviceSubject, tsctl } from "../wording.js";
import { routesOf } from "./routes.js";

/** The limit on the routers of a service that are looked at. */
const MAX_ROUTERS = 50;

/** Returns nothing while the proxy is off or a Traefik runs, since that may still serve them. */
export function unconvertedProblems(snapshot: ClusterSnapshot): readonly Problem[] {
  if (routesOf(snapshot).state !== "on") return [];
  const services = [...snapshot.services.values()];
  if (services.some((service) => isTraefik(service) && wantedTasksOf(snapshot, service.id).length > 0)) return [];
  return services.flatMap((service): Problem | [] => {
    const { id, spec } = service;
    const isRunning = wantedTasksOf(snapshot, id).some(({ status }) => status?.state === TaskState.RUNNING);
    if (!isRunning || isJob(spec) || spec?.annotations?.labels[HTTP_HOST_LABEL] !== undefined) return [];
    const routers = lostRouters(snapshot, service);
    if (routers.length === 0) return [];
    const names = `router${routers.length > 1 ? "s" : ""} ${readable(snapshot, nameList(routers))}`;
    return {
      kind: "route-unconverted",
      key: `ingress/unconverted/${id}`,
      severity: "warning",
      subject: serviceSubject(service),
      summary: "it has a Traefik router, but no route",
      cause: `no service runs Traefik, and the HTTPS proxy ignores its ${names}; add the labels of a route, or set traefik.enable=false`,
      command: tsctl("ingress convert", serviceName(service)),
    };
  });
}

/** An image of one's own is known by its settings, or by the name of its service. */
function isTraefik({ spec }: Service): boolean {
  const { name, startup } = sourceOfSpec(spec);
  return isTraefikImage(containerOf(spec?.task)?.image) || startup.length > 0 || /(?:^|_)traefik$/.test(name);
}

/** Lists the routers of a service, apart from those whose sites have routes of other services. */
function lostRouters(snapshot: ClusterSnapshot, { spec }: Service): readonly string[] {
  const source = sourceOfSpec(spec);
  if (source.pairs.some(([key, value]) => key.toLowerCase() === "enable" && readBoolean(value) === false)) return [];
  const { byHost } = routesOf(snapshot);
  return readConfig([source])
    .routers.slice(0, MAX_ROUTERS)
    .filter(({ options }) => !options.get("service")?.endsWith("@internal"))
    .filter(({ options }) =>
      (readRule(options.get("rule") ?? "") ?? []).some(
        ({ host = "", path = "/" }) =>
          !byHost.get(host)?.some((route) => [route.path, `${route.path}/`].includes(path)),
      ),
    )
    .map(({ name }) => name.slice(0, 100));
}
