/** Describes the HTTP routes of a service. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { formatCertificateSource, serviceRouting } from "../../model/http-routes.js";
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
  const routing = serviceRouting(spec);
  if (!routing) return [];
  const { hosts, paths, target, weight, certificate } = routing.routes[0];
  const details: Section[] = [
    ["Hosts", hosts],
    ["Paths", paths],
    ["Port", target ? `${target.port} ${target.isH2c ? "h2c" : "http"}` : ""],
    ["Weight", weight?.toString() ?? ""],
    ["Certificate", formatCertificateSource(certificate)],
  ];
  return [["HTTP routes", details]];
}
