/** Asks the cluster for all that the overview of `tsctl net inspect` rests on. */
import type { Network, Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { NodeObservation } from "../../../api/generated/tswarm/v1/link.js";
import { type Survey, surveyConnections } from "../../../diagnosis/connections/survey.js";
import { askSources } from "../../../diagnosis/sources/sources.js";
import { serviceNetworks } from "../../../model/service-spec.js";
import type { Connection } from "../../../operations/connection.js";
import { NotFoundError } from "../../../operations/failure.js";
import { byName, serviceName } from "../../../operations/objects.js";
import { type ClusterSnapshot, snapshotOf } from "../../../operations/snapshot/cluster-snapshot.js";
import { followPorts, type PortWays } from "../client/follow-ports.js";
import { listFacts } from "../cluster-facts.js";

/** The service or the network that the overview is about. */
export interface Subject {
  readonly kind: "service" | "network";
  readonly id: string;
  readonly name: string;
}

export interface Evidence {
  readonly subject: Subject;
  readonly snapshot: ClusterSnapshot;
  /** The service itself, or those on the network. */
  readonly services: readonly Service[];
  /** The state of each node's kernel. */
  readonly observations: readonly NodeObservation[];
  readonly survey: Survey;
  /** By the ids of the services. A service is missing if its ports concern the subject, but were not followed. */
  readonly ports: ReadonlyMap<string, readonly PortWays[]>;
  readonly nowMs: number;
}

/** Each node reads its firewall for each port, so the ingress network of a large cluster is checked only in part. */
const MAX_FOLLOWED_SERVICES = 16;
const TIMEOUT_MS = 5000;

/**
 * Asks all questions at once, so that a node that hangs delays the answer only once.
 * @param timeoutMs for each node
 * @throws NotFoundError when the service has just been removed
 */
export async function gatherEvidence(
  connection: Connection,
  subject: Subject,
  observed: Promise<readonly NodeObservation[]>,
  timeoutMs: number | undefined,
): Promise<Omit<Evidence, "nowMs">> {
  const facts = await listFacts(connection);
  const objects = snapshotOf(facts);
  const services = servicesOf(objects, subject);
  const published = isEnteredFromOutside(objects, subject) ? services.filter(hasPorts) : [];
  const unfollowed = published.slice(MAX_FOLLOWED_SERVICES);
  const asked = services.filter((one) => !unfollowed.includes(one));
  const lists = { nodes: Promise.resolve(facts.nodes), services: Promise.resolve(facts.services) };
  const [observations, answers, survey, ports] = await Promise.all([
    observed,
    askSources({ connection, timeoutMs, ...lists }),
    surveyConnections(connection, objects, services, timeoutMs ?? TIMEOUT_MS),
    followPorts(connection, objects, published.slice(0, MAX_FOLLOWED_SERVICES), timeoutMs, observed),
  ]);
  return {
    subject,
    snapshot: snapshotOf({ ...facts, ...answers }),
    services,
    observations,
    survey,
    ports: new Map(asked.map(({ id }) => [id, ports.get(id) ?? []])),
  };
}

/** Whether published ports and routes belong to the subject. Of the networks, only the ingress network carries them. */
export function isEnteredFromOutside({ networks }: ClusterSnapshot, { kind, id }: Subject): boolean {
  return kind === "service" || networks.get(id)?.spec?.ingress === true;
}

/** Returns a service's virtual IPs that concern the subject. Nobody calls the one on the ingress network. */
export function virtualIpsOf(
  { snapshot, subject }: Evidence,
  { endpoint }: Service,
): readonly { readonly network: Network; readonly address: string }[] {
  return (endpoint?.virtualIps ?? []).flatMap(({ networkId, addr }) => {
    const network = snapshot.networks.get(networkId);
    const isShown = network && !network.spec?.ingress && (subject.kind === "service" || subject.id === networkId);
    return isShown ? { network, address: addr.split("/")[0]! } : [];
  });
}

function hasPorts({ endpoint }: Service): boolean {
  return (endpoint?.ports.length ?? 0) > 0;
}

function servicesOf({ services }: ClusterSnapshot, { kind, id, name }: Subject): readonly Service[] {
  if (kind === "service") {
    const service = services.get(id);
    if (!service) throw new NotFoundError(`no such service: ${name}`);
    return [service];
  }
  const isOnNetwork = ({ spec, endpoint }: Service): boolean =>
    serviceNetworks(spec).some(({ target }) => target === id) ||
    (endpoint?.virtualIps.some(({ networkId }) => networkId === id) ?? false);
  return [...services.values()].filter(isOnNetwork).sort((a, b) => byName(serviceName(a), serviceName(b)));
}
