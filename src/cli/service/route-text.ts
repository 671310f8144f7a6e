/** Describes the HTTP routes of a service. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  formatCertificateSource,
  type HttpRoute,
  hasHostlessCheck,
  policiesOf,
  serviceRouting,
} from "../../model/ingress/http-routes.js";
import { NONE } from "../../model/ingress/http-settings.js";
import type { Section } from "../render/sections.js";

export function routedHosts(spec: ServiceSpec | undefined): readonly string[] {
  return serviceRouting(spec)?.hosts ?? [];
}

/** Names the first host and counts the others, as in `shop.example.com (+1)`. */
export function hostsCell(spec: ServiceSpec | undefined): string {
  const [first = "", ...others] = routedHosts(spec);
  return others.length > 0 ? `${first} (+${others.length})` : first;
}

export function routeSections(spec: ServiceSpec | undefined): Section[] {
  const [main, ...named] = serviceRouting(spec)?.routes ?? [];
  if (!main) return [];
  if (hasHostlessCheck(spec?.annotations?.labels)) {
    return [["Route check", [["Path", main.check!], portRow(main), fallbackForRow(main)]]];
  }
  return [
    ["HTTP routes", [...detailsOf(main), ...named.map((route): Section => [`Route ${route.name}`, detailsOf(route)])]],
  ];
}

/** A named route is shown with what it inherits. */
function detailsOf(route: HttpRoute): Section[] {
  const { hosts, paths, weight, certificate, redirect, upstream, stripsPrefix, layers } = route;
  const settings = Object.entries<string>(Object.assign({}, ...layers.filter((layer) => typeof layer !== "string")));
  return [
    ["Hosts", hosts],
    ["Paths", paths],
    portRow(route),
    ["Redirect", redirect ? `${redirect.location} (${redirect.status})` : ""],
    ["Upstream", upstream && !redirect ? upstream.url + (upstream.skipsVerification ? " (not verified)" : "") : ""],
    ["Strip prefix", stripsPrefix ? "yes" : ""],
    ["Fallback", route.fallback ?? ""],
    fallbackForRow(route),
    ["Weight", weight?.toString() ?? ""],
    ["Certificate", formatCertificateSource(certificate)],
    ["Policies", [...(layers.includes(NONE) ? [NONE] : []), ...policiesOf(route)].join(", ")],
    ["Settings", settings.map((pair) => pair.join("=")).sort()],
  ];
}

function portRow({ target, redirect }: HttpRoute): Section {
  return [
    "Port",
    target && !redirect ? `${target.port} ${target.isTls ? "https" : target.isH2c ? "h2c" : "http"}` : "",
  ];
}

function fallbackForRow(route: HttpRoute): Section {
  return ["Fallback for", route.fallbackFor?.join(", ") ?? ""];
}
