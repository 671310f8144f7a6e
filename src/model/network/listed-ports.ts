/**
 * Finds the published ports that a change brings under a service's list of clients, or adds beside it. The module is
 * pure.
 */
import { PortConfig_PublishMode as PublishMode } from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  continuedPorts,
  type PortNumbers,
  type PublishingSpec,
  portKey,
  restrictionOf,
} from "../ports/publish-label.js";
import { scopeOf } from "./address.js";
import { ALLOW_FROM_LABEL } from "./allow-lists.js";
import { isListed, scopeTexts, transportPort } from "./list-ports.js";
import { wideningWarnings } from "./list-widening.js";
import { databasePorts } from "./private-ports.js";

type Spec = PublishingSpec | undefined;

const MAX_NAMED = 3;

/** Returns a line for each way in which a change lets more through than a service's lists did. */
export function listWarnings(before: Spec, after: PublishingSpec): readonly string[] {
  return [...wideningWarnings(before, after), ...unlistedPortWarnings(before, after)];
}

/** Returns the ports of the routing mesh that have a list of clients after a change, and had none or did not exist. */
export function newlyListedPorts(before: Spec, after: PublishingSpec): readonly PortNumbers[] {
  const listed = (spec: Spec) =>
    (spec?.endpoint?.ports ?? []).filter((port) => port.publishMode === PublishMode.INGRESS && isListed(spec, port));
  const known = new Set(listed(before).map(portKey));
  return listed(after).filter((port) => !known.has(portKey(port)));
}

/** Returns "port 80/tcp" or "ports 80/tcp, 8000-8010/udp". A number that the cluster chooses is "::TARGET". */
export function portsText(ports: readonly PortNumbers[]): string {
  const names = [
    ...scopeTexts(ports.filter(({ publishedPort }) => publishedPort > 0).map(transportPort)),
    ...ports.flatMap((port) => (port.publishedPort > 0 ? [] : `:${portKey(port)}`)),
  ];
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : "";
  return `${ports.length === 1 ? "port" : "ports"} ${names.slice(0, MAX_NAMED).join(", ")}${more}`;
}

/** The ports of a new service are left out, because whoever writes them writes the list at the same time. */
function unlistedPortWarnings(before: Spec, after: PublishingSpec): readonly string[] {
  if (!before || after.annotations?.labels[ALLOW_FROM_LABEL] === undefined) return [];
  const [had = [], has = []] = [before, after].map((spec) => spec.endpoint?.ports);
  const known = new Set(had.map(portKey));
  const continued = continuedPorts(had, has);
  const { addressesOf } = restrictionOf(after);
  const ofDatabase = databasePorts(after);
  const added = has.filter((port) => {
    if (known.has(portKey(port)) || isListed(after, port) || ofDatabase.includes(port)) return false;
    // Where the earlier list would have applied, the warning is that of a wider list.
    if (isListed(before, continued(port) ?? port)) return false;
    return !addressesOf(port)?.every((address) => scopeOf(address) === "host");
  });
  if (added.length === 0) return [];
  const [scope] = added.every(({ publishedPort }) => publishedPort > 0) ? scopeTexts(added.map(transportPort)) : [];
  const [opens, ports] = added.length === 1 ? ["opens", "the port"] : ["open", "the ports"];
  const entry = scope
    ? `the entry ADDRESS:${scope} to that label, where ADDRESS is a client to allow`
    : "an entry without a port to that label";
  return [
    `${portsText(added)} ${opens} to all clients, because label ${ALLOW_FROM_LABEL} names only other ports; to restrict ${ports}, add ${entry}`,
  ];
}
