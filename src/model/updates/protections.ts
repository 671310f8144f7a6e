/**
 * The protections that a service's specification holds by itself, and the changes that lose them. Those of routes
 * depend on other services and on policies too, and are compared by the manager's ingress. The module is pure.
 */
import type { NetworkSpec, ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { Privileges_SeccompOpts_SeccompMode as Seccomp } from "../../api/generated/docker/swarmkit/v1/types.js";
import { Writer } from "../../api/generated/tswarm/v1/service_images.js";
import { isSocketMount, readsSocketOnly } from "../docker/docker-socket.js";
import { type Label, serviceLabel } from "../labels/label.js";
import { isolatedNetwork, STACK_LABEL } from "../labels/stack-labels.js";
import { ALLOW_LABELS } from "../network/allow-list-labels.js";
import { askedEgress } from "../network/ipv6-egress.js";
import { droppedLists } from "../network/list-widening.js";
import { serviceNetworks } from "../service-spec.js";
import { ownerName } from "../sidecars.js";
import { entryTexts } from "../text/split-words.js";
import { containerOf } from "../workload.js";

export const MAY_DROP_LABEL = "tswarm.may-drop";
const KEYS = ["network_mode", "security_opt"] as const;
const DROPPABLE: readonly string[] = [...KEYS, ...ALLOW_LABELS.map(wordOf)];

const SECURITY_OPTIONS = [
  { field: "noNewPrivileges", what: "no-new-privileges" },
  { field: "seccomp", what: "its seccomp profile" },
  { field: "selinuxContext", what: "its SELinux label" },
] as const;
type SecurityOption = (typeof SECURITY_OPTIONS)[number];

export const PROTECTION_LABELS: readonly Label[] = [
  serviceLabel(MAY_DROP_LABEL, "the protections that docker may remove from the service", {
    form: `${DROPPABLE.join(", ")}, or several with commas`,
    parse: (text) => entryTexts(text).every((word) => DROPPABLE.includes(word)),
  }),
];

/** Finds a network by the target of an attachment. */
export type NetworkLookUp = (target: string) => NetworkSpec | undefined;

export interface Loss {
  /** What the service loses, as a noun phrase. */
  readonly what: string;
  /** What the change does, beginning with a verb, where "removes" and the noun would be too abstract. */
  readonly effect?: string;
  /** What that opens. An automatic rollback pauses instead; without it, the rollback goes on and says so. */
  readonly opens?: string;
  readonly ignored?: {
    /** The Compose key that gives the protection. */
    readonly key: (typeof KEYS)[number];
    /** The writers that leave the key out although the file has it. */
    readonly by: readonly Writer[];
    /** What the service would do without the key, beginning with a verb. */
    readonly would: string;
  };
}

/** @param networkOf without it, the isolation that networks give is not compared */
export function lostProtections(
  before: ServiceSpec | undefined,
  after: ServiceSpec,
  networkOf: NetworkLookUp = () => undefined,
): readonly Loss[] {
  if (!before || before.task === after.task) return [];
  return [...ofNetworks(before, after, networkOf), ...ofContainer(before, after)];
}

/** Tells a client that does not know the networks whether to involve the leader. */
export function mayLoseProtection(before: ServiceSpec | undefined, after: ServiceSpec): boolean {
  const [had, has] = [before, after].map((spec) => String(serviceNetworks(spec).map(({ target }) => target)));
  return (had !== "" && had !== has) || lostProtections(before, after).length > 0;
}

/** Returns why a loss is refused: from a writer that ignores the key, it does not show that the file has changed. */
export function unmeantLoss(losses: readonly Loss[], after: ServiceSpec, writer: Writer): string | undefined {
  const { labels = {} } = after.annotations ?? {};
  if (labels[STACK_LABEL] === undefined) return undefined;
  const meant = entryTexts(labels[MAY_DROP_LABEL] ?? "");
  const unmeant = losses.filter(({ ignored }) => ignored?.by.includes(writer) && !meant.includes(ignored.key));
  if (unmeant.length === 0) return undefined;
  const keys = [...new Set(unmeant.map(({ ignored }) => ignored!.key))];
  const key = keys.join(" and ");
  const client = writer === Writer.ENGINE_API ? "docker has ignored it" : "your client has ignored it";
  const would = unmeant.map(({ ignored }) => ignored!.would).join(" and ");
  return `the update was refused, because the service would ${would}; if you removed ${key} from your Compose file on purpose, add ${MAY_DROP_LABEL}=${[...meant, ...keys]} to deploy.labels; if the file still sets ${key}, ${client}, so deploy with a tsctl of the cluster's version`;
}

/** Returns why a change from Docker's API is refused: a file that lacks a list does not show that it was removed. */
export function unmeantDrop(before: ServiceSpec | undefined, after: ServiceSpec): string | undefined {
  const { name, labels = {} } = after.annotations ?? {};
  const meant = entryTexts(labels[MAY_DROP_LABEL] ?? "");
  const unmeant = droppedLists(before, after).filter((label) => !meant.includes(wordOf(label)));
  if (unmeant.length === 0) return undefined;
  return `service ${name} would lose the label ${unmeant.join(" and ")}; keep it in the service's labels (deploy.labels in Compose); if the loss is intended, add ${MAY_DROP_LABEL}=${[...meant, ...unmeant.map(wordOf)]} there`;
}

export function lossText(losses: readonly Loss[]): string {
  return losses.map(({ what }) => what).join(" and ");
}

/** Warns of a change that has these losses. */
export function lossWarning(losses: readonly Loss[]): string {
  return `the change ${effectsText(losses)}, so the service is less protected`;
}

function effectsText(losses: readonly Loss[]): string {
  return losses.map(({ what, effect }) => effect ?? `removes ${what}`).join(" and ");
}

function* ofNetworks(before: ServiceSpec, after: ServiceSpec, networkOf: NetworkLookUp): Iterable<Loss> {
  const [had = [], has = []] = [before, after].map((spec) =>
    serviceNetworks(spec).map(({ target }) => networkOf(target)),
  );
  const isInternal = (networks: typeof had) => networks.length > 0 && networks.every((one) => one?.internal);
  const isAlone = (networks: typeof had) =>
    isInternal(networks) &&
    networks.every((one) => one?.annotations?.name === isolatedNetwork(before.annotations?.name ?? ""));
  if (isAlone(has)) return;
  const owner = ownerName(before.task);
  if (owner !== undefined && ownerName(after.task) === undefined) {
    // A deployment through one of Docker's managers arrives without a writer.
    const would = `no longer send its traffic through ${owner}`;
    const ignored = { key: "network_mode", by: [Writer.ENGINE_API, Writer.UNNAMED], would } as const;
    const effect = `stops sending the service's traffic through ${owner} (network_mode in Compose)`;
    yield { what: `its confinement to the network of ${owner}`, effect, opens: "a network of its own", ignored };
  } else if (isAlone(had)) {
    const ignored = { key: "network_mode", by: [Writer.ENGINE_API], would: "get network access" } as const;
    const effect = "gives network access to a service that had none (network_mode in Compose)";
    yield { what: "its isolation from all networks", effect, opens: "its networks", ignored };
  } else if (isInternal(had) && !isInternal(has)) {
    const effect = "no longer keeps the service on internal networks only";
    yield { what: "its confinement to internal networks", effect };
  }
}

function* ofContainer(before: ServiceSpec, after: ServiceSpec): Iterable<Loss> {
  // A new option is the likeliest cause of its update's failure, and admits no client, so an automatic rollback drops it.
  const kept = securityOptions(after);
  for (const { field, what } of securityOptions(before)) {
    if (kept.some((one) => one.field === field)) continue;
    yield { what, ignored: { key: "security_opt", by: [Writer.ENGINE_API], would: `lose ${what}` } };
  }
  const hasSocket = containerOf(after.task)?.mounts.some(isSocketMount);
  if (hasSocket && readsSocketOnly(before.task) && !readsSocketOnly(after.task)) {
    yield { what: "the read-only limit of docker.sock", opens: "docker.sock for writing" };
  }
  if (askedEgress(before.task) === false && askedEgress(after.task) !== false) {
    yield { what: "its block on outbound IPv6", opens: "outbound IPv6" };
  }
}

/** Nobody can tell which of two profiles or labels is stricter, so only their presence counts. */
export function securityOptions({ task }: ServiceSpec): readonly SecurityOption[] {
  const { noNewPrivileges, seccomp, selinuxContext: label } = containerOf(task)?.privileges ?? {};
  const isSet = {
    noNewPrivileges,
    seccomp: seccomp?.mode === Seccomp.CUSTOM,
    selinuxContext: label && !label.disable && Object.values(label).some(Boolean),
  };
  return SECURITY_OPTIONS.filter(({ field }) => isSet[field]);
}

function wordOf(label: string): string {
  return label.replace("tswarm.", "");
}
