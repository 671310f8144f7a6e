/** Writes the rules that set and remove headers of a request. They come last, so the sign-in has seen the client's own. This module is pure. */
import type { RequestHeader } from "../../../../api/generated/tswarm/v1/route_rules.js";
import { literal } from "../values.js";
import { NO_HOP_HEADERS, removal } from "./access.js";

export function requestHeaderRules(headers: readonly RequestHeader[]): string[] {
  const toSet = headers.filter(({ value }) => value !== "");
  // Only a Host that is replaced in one step also changes the authority of HTTP/2.
  const toRemove = headers.filter(({ name }) => name !== "host").map(({ name }) => name.replaceAll("_", "-"));
  return [
    ...(toSet.length > 0 ? NO_HOP_HEADERS : []),
    ...removal(toRemove),
    ...toSet.map(({ name, value }) => `http-request set-header ${name} ${literal(value)}`),
  ];
}
