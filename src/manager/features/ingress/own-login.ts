/** Finds a login service that the default policy has put behind itself. The module is pure. */
import { type HttpRoute, policiesOf, routeLabel } from "../../../model/ingress/http-routes.js";
import type { StoreReader } from "../../../store/tables.js";
import { POLICIES } from "./policy-records.js";
import type { ResolvedRoute } from "./route-rules.js";

const KEY = "forward-auth";

/**
 * That locks everybody out of a login page, but is right for a service that handles its callback in the check. Only its user knows which it is, so a
 * service that asks for the check itself gets no advice.
 */
export function ownLoginAdvice(
  read: StoreReader,
  serviceId: string,
  routes: readonly ResolvedRoute[],
): string | undefined {
  const asksForIt = (route: HttpRoute): boolean =>
    [...route.layers, ...policiesOf(route).map((name) => POLICIES.get(read, name)?.settings ?? {})].some(
      (layer) => typeof layer !== "string" && KEY in layer,
    );
  if (!routes.every(({ route, rules }) => rules?.forwardAuth?.serviceId === serviceId && !asksForIt(route)))
    return undefined;
  const url = routes[0]?.rules?.forwardAuth?.upstream?.url;
  return (
    `its login page needs a login itself, so nobody can log in; give the login service the label ${routeLabel("", KEY)}=none; ` +
    `if the service handles its login callback in the forward-auth request, as traefik-forward-auth does, use ${routeLabel("", KEY)}=${url} instead`
  );
}
