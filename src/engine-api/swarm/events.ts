/** Filters the cluster's events for a client of `/events`, and converts them to the API's JSON. Pure. */

import type { ClusterEvent } from "../../client/events/describe.js";
import { EVENT_MATCHERS } from "../../client/filters.js";
import type { Filters } from "./filters.js";

/** The filters for objects of the node's own engine, which no event of the cluster matches. */
const ENGINE_FILTERS = ["container", "image", "volume", "plugin", "daemon", "label"];

export const EVENT_FILTERS = [...Object.keys(EVENT_MATCHERS), "scope", ...ENGINE_FILTERS];

export function isWantedEvent(event: ClusterEvent, filters: Filters): boolean {
  // Docker has no events for tasks; their containers have events on their own nodes.
  if (event.type === "task" || ENGINE_FILTERS.some((key) => filters.get(key).length > 0)) return false;
  return filters.allows("scope", "swarm") && filters.rule(EVENT_MATCHERS)(event);
}

export function eventToJson({ type, action, id, attributes, timeMs }: ClusterEvent): object {
  return {
    Type: type,
    Action: action,
    Actor: { ID: id, Attributes: attributes },
    scope: "swarm",
    time: Math.floor(timeMs / 1000),
    timeNano: timeMs * 1_000_000,
  };
}
