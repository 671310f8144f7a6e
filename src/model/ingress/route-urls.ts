/** Lists the URLs that a deployment tries at its end. This module is pure. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { serviceRouting } from "./http-routes.js";
import { NONE } from "./http-settings.js";
import { barePath, matchesPath } from "./route-paths.js";

/** The address from and at which a node asks its own proxy. */
export const LOCAL_CLIENT = "127.0.0.1";
export const TRIAL_USER_AGENT = "tswarm-deploy";

export interface RouteUrl {
  /** The name of the service's route. */
  readonly route: string;
  readonly host: string;
  /** The route's own URL. */
  readonly url: string;
  /** What may be requested for it; undefined if a label forbids requests. */
  readonly checkUrl: string | undefined;
  readonly isH2c: boolean;
}

/** Returns one for each host of each route that leads to tasks. */
export function routeUrls(spec: ServiceSpec | undefined): readonly RouteUrl[] {
  const routes = serviceRouting(spec)?.routes.filter(({ target, redirect }) => target && !redirect) ?? [];
  return routes.flatMap(({ name, hosts, paths, certificate, stripsPrefix, check, target }) => {
    const path = paths.map(barePath).sort((a, b) => a.length - b.length)[0] ?? "/";
    const lacksPrefix = stripsPrefix && check && !paths.some((one) => matchesPath(one, check.split("?")[0]!));
    const asked = lacksPrefix ? path.replace(/\/$/, "") + check : (check ?? path);
    return hosts.map((host) => {
      const origin = `${certificate.kind === "none" ? "http" : "https"}://${host}`;
      const checkUrl = check === NONE ? undefined : origin + asked;
      return { route: name, host, url: origin + path, checkUrl, isH2c: target!.isH2c };
    });
  });
}
