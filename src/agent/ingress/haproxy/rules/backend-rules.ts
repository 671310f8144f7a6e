/** Puts the rules of a route in their order. They stand in its backend, where no request can get past them. This module is pure. */
import type { RouteRules } from "../../../../api/generated/tswarm/v1/route_rules.js";
import { type AccessContext, accessRules } from "./access.js";
import { balancingRules } from "./balancing.js";
import { CLIENT_VARIABLE, clientRules, trustedOnlyRule } from "./client.js";
import { redirectRules, stripRules } from "./prefix.js";
import { requestHeaderRules } from "./request-headers.js";
import { preflightRules, responseRules } from "./responses.js";
import { RETRY_GET } from "./retry.js";

/** @param prefix the route's path @returns with a refusal, lines that must not be used */
export function backendRules(
  rules: RouteRules,
  prefix: string,
  context: AccessContext,
): { lines: string[]; refusal: string | undefined } {
  const { admission, signIn, refusal } = accessRules(rules, context);
  if (rules.denies) return { lines: [...responseRules(rules), ...admission], refusal };
  const lines = [
    ...responseRules(rules),
    ...(rules.needsTrustedProxy ? [trustedOnlyRule(context.paths)] : []),
    ...admission,
    ...(rules.cors ? preflightRules() : []),
    ...signIn,
    ...(rules.redirect ? redirectRules(rules.redirect, prefix) : []),
    ...(rules.stripsPrefix ? stripRules(prefix) : []),
    ...requestHeaderRules(rules.requestHeaders),
    ...balancingRules(rules.algorithm, context.paths),
    ...(rules.retries ? RETRY_GET : []),
  ];
  const needsClient = lines.some((line) => line.includes(CLIENT_VARIABLE));
  return { lines: needsClient ? [...clientRules(context.paths), ...lines] : lines, refusal };
}
