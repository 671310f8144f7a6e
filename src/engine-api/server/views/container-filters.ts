/** The filters of `GET /containers/json` that concern networks, ports and tasks, of which the engine knows too little. This module is pure. */
import { rangeEnds } from "../../../model/ports/ports.js";
import { ApiError } from "../../route.js";
import type { Filters } from "../../swarm/filters.js";
import { type ListedContainer, taskIdOf } from "../attached/container-json.js";

export const OWN_FILTERS: readonly string[] = ["network", "publish", "expose", "is-task"];

/** Returns whether a container passes these filters, once it has its networks and ports. @throws ApiError for a malformed port */
export function containerRule(filters: Filters): (container: ListedContainer) => boolean {
  const networks = filters.get("network");
  const published = portRanges(filters, "publish");
  const exposed = portRanges(filters, "expose");
  const wantsTasks = filters.get("is-task").map((value) => value === "true" || value === "1");
  return ({ NetworkSettings, Ports, Labels }) => {
    const isOnNetwork = Object.entries(NetworkSettings?.Networks ?? {}).some(([name, { NetworkID }]) =>
      networks.some((wanted) => wanted === name || String(NetworkID).startsWith(wanted)),
    );
    // As in Docker, a container needs to pass only one of the two filters for ports.
    const hasPort = (Ports ?? []).some(
      ({ PublicPort = 0, PrivatePort, Type }) =>
        published.some((has) => has(PublicPort, Type)) || exposed.some((has) => has(PrivatePort, Type)),
    );
    return (
      (networks.length === 0 || isOnNetwork) &&
      (published.length + exposed.length === 0 || hasPort) &&
      (wantsTasks.length === 0 || wantsTasks.includes(taskIdOf(Labels) !== ""))
    );
  };
}

/** Reads values such as `80`, `53/udp` and `8000-8080/tcp`. */
function portRanges(filters: Filters, key: string): readonly ((port: number, protocol: string) => boolean)[] {
  return filters.get(key).map((text) => {
    const [, range = "", wanted] = /^([^/]*)(?:\/(\w*))?$/.exec(text) ?? [];
    const ends = rangeEnds(range);
    if (!ends) throw new ApiError(400, `invalid filter '${key}=${text}': expected PORT[-PORT][/PROTOCOL]`);
    return (port, protocol) => port >= ends[0] && port <= ends[1] && protocol === (wanted?.toLowerCase() || "tcp");
  });
}
