/** Describes the check of a service without a route, which needs no proxy. This module is pure. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { CheckRequest } from "../../api/generated/tswarm/v1/route_checks.js";
import { serviceRouting } from "./http-routes.js";
import { NONE } from "./http-settings.js";

const HOST = "localhost";
/** A route may have the same host, but its URL never has a port. */
const HOSTLESS_URL = /^https?:\/\/localhost:\d+\//;
/** No proxy is in front of the service. A check leaves out the headers that are empty. */
const PROXY_HEADERS = ["x-forwarded-for", "x-forwarded-host", "x-forwarded-port", "x-forwarded-proto", "x-real-ip"];

/** @returns undefined for a service that has a route, or that names no path */
export function hostlessCheck(spec: ServiceSpec | undefined): CheckRequest | undefined {
  const { hosts, target, check = NONE } = serviceRouting(spec)?.routes[0] ?? {};
  if (!target || hosts?.length !== 0 || check === NONE) return undefined;
  return CheckRequest.fromPartial({
    port: target.port,
    url: `${target.isTls ? "https" : "http"}://${HOST}:${target.port}${check}`,
    isCustom: true,
    headers: Object.fromEntries(PROXY_HEADERS.map((name) => [name, ""])),
    scope: [{ host: HOST, path: "/", isFollowed: true }],
  });
}

/** Tells from a request or a result whether its check belongs to no route. */
export function isHostless({ url }: Pick<CheckRequest, "url">): boolean {
  return HOSTLESS_URL.test(url);
}
