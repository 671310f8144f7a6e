/** Plans which of the services that leave a stack have to stop before others are written. The module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  type PortConfig,
  PortConfig_PublishMode as PublishMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { portKey } from "../../model/ports/publish-label.js";
import { isJob } from "../../model/service-spec.js";
import { isStopped, modeBeforeStop, stoppedSpec } from "../../model/stacks/handover-stop.js";
import { clashes as opensSameFiles, serverVolumes, sharedServerVolume } from "../../model/volumes/database-servers.js";
import { unpinnedBinds } from "../../model/volumes/unpinned-data.js";
import { cleanPath, directoryOf } from "../../model/volumes/volume-directories.js";
import { slotUser, tasksAtOnce, volumeUses } from "../../model/volumes/volume-use.js";
import { Refusal } from "../checks/refusal.js";
import { type LiveObjects, nameOf } from "./live-stack.js";
import type { Handover, NewService, ServicePlan, StackPlan } from "./plan.js";

/** Jobs are never stopped for a handover: they end by themselves, and an update would run them again. */
export function planHandovers(services: readonly ServicePlan[], leaving: readonly Service[]): readonly Handover[] {
  if (leaving.length === 0) return [];
  const newServices = services.map(({ name, wanted, live }) => ({
    name,
    after: claimsOf(live?.id ?? name, {
      ...wanted.spec,
      mode: live?.spec && !wanted.hasReplicas ? modeBeforeStop(live.spec) : wanted.spec.mode,
    }),
    before: live && !isStopped(live.spec) ? claimsOf(live.id, live.spec) : undefined,
  }));
  return leaving.flatMap((predecessor) => {
    if (isJob(predecessor.spec)) return [];
    // The tasks of a service that was just stopped still have the ports of its previous version.
    const { id, spec, previousSpec } = predecessor;
    const oldClaims = claimsOf(id, (isStopped(spec) && previousSpec) || spec);
    const successors = newServices.flatMap(({ name, before, after }) => {
      const known = before ? clashesOf(oldClaims, before) : [];
      const clashes = clashesOf(oldClaims, after).map(({ kind, takes }): NewService => {
        return { name, kind, takes, isNew: !known.some((one) => one.kind === kind && one.takes === takes) };
      });
      // Services that have shared a volume so far, as an application and its worker do, go on until the pruning.
      return clashes.find(({ kind, isNew }) => isNew || kind !== "volume") ?? [];
    });
    return successors.length > 0 ? { predecessor, successors } : [];
  });
}

/**
 * Adds the handovers to a plan. Without pruning there are none, and the clashes remain.
 * @throws ClientError when a second database server would get a volume, or a port cannot be shared
 */
export function withHandovers(
  plan: StackPlan,
  live: LiveObjects,
  isPruned: boolean,
): { readonly plan: StackPlan; readonly warnings: readonly string[] } {
  const orphans = new Set(plan.orphans.map(({ id }) => id));
  const leaving = live.services.filter(({ id }) => orphans.has(id));
  const handovers = planHandovers(plan.services, leaving);
  const warnings = leaving.flatMap((service) => leftDataWarnings(service, plan.services));
  if (isPruned) return { plan: { ...plan, handovers }, warnings };
  const refusals: string[] = [];
  for (const { predecessor, successors } of handovers.filter((one) => !isStopped(one.predecessor.spec))) {
    const old = nameOf(predecessor);
    const inMesh = portsOf(predecessor.spec).filter(({ publishMode }) => publishMode !== PublishMode.HOST);
    for (const { name, kind, takes, isNew } of successors) {
      if (kind === "port" && !isNew) continue;
      const clash = kind === "database" ? `be a second database server on ${takes} beside` : `share ${takes} with`;
      const isRefused = isNew && (kind === "database" || inMesh.map(portText).includes(takes));
      (isRefused ? refusals : warnings).push(
        `service ${name} would ${clash} ${old}, which is no longer in the Compose files but is still deployed; add --prune to stop and remove ${old}`,
      );
    }
  }
  if (refusals.length > 0) throw new Refusal(refusals);
  return { plan, warnings };
}

/** Warns when a database seems to be renamed together with its volume, and would start without its data. */
function leftDataWarnings(old: Service, services: readonly ServicePlan[]): readonly string[] {
  const served = ({ name, wanted }: ServicePlan) => serverVolumes(slotUser(name, wanted.spec, 1));
  return serverVolumes(slotUser(old.id, old.spec, 1)).flatMap((volume) => {
    if (!volume.database || services.flatMap(served).some((one) => opensSameFiles(volume, one))) return [];
    const newService = services.find(
      (one) => !one.live && served(one).some(({ database }) => database === volume.database),
    );
    if (!newService) return [];
    return `service ${newService.name} does not get the data of ${nameOf(old)}; the data stays in ${volumeText(volume.name)}; to rename a database, keep that mount, or mount the volume as an external one`;
  });
}

/** Returns the old services as they are while the new ones are written, for the leader's dry run. */
export function stoppedOldServices(handovers: readonly Handover[] = []): readonly Service[] {
  return handovers.map(({ predecessor }) => ({ ...predecessor, spec: stoppedSpec(predecessor.spec!) }));
}

export function handoverText({ predecessor, successors }: Handover): string {
  const newServices = successors.map(({ name, takes }) => `${name} takes ${takes}`);
  return `stop service ${nameOf(predecessor)} before ${newServices.join(" and ")}`;
}

/** Returns what a service needs for itself: its published ports, and what it writes to, with a slot that does. */
function claimsOf(id: string, spec: ServiceSpec | undefined) {
  const slots = Array.from({ length: tasksAtOnce(spec) ?? 1 }, (_, at) => slotUser(id, spec, at + 1));
  const directories = unpinnedBinds(spec).map(({ source }) => `directory ${cleanPath(source)}`);
  const written = slots.flatMap((user) => {
    const volumes = volumeUses(user).flatMap(({ name, isWritable }) => (isWritable ? volumeText(name) : []));
    return [...volumes, ...directories].map((text) => [text, user] as const);
  });
  return { first: slots[0], written: new Map(written), ports: new Set(portsOf(spec).map(portText)) };
}

type Claims = ReturnType<typeof claimsOf>;
type Clash = Pick<NewService, "kind" | "takes">;

/** Lists what both services need, by falling risk: a database's volume, a port, any other volume. */
function clashesOf(one: Claims, other: Claims): readonly Clash[] {
  const shared = [...one.written.keys()].filter((text) => other.written.has(text));
  // Volumes of different names may show the same files, so the first slots are compared in any case.
  const pairs = [[one.first, other.first], ...shared.map((text) => [one.written.get(text), other.written.get(text)])];
  const ofServers = pairs.flatMap(([a, b]) => (a && b && sharedServerVolume(a, b)) || []);
  return [
    ...ofServers.map((name): Clash => ({ kind: "database", takes: volumeText(name) })),
    ...[...one.ports].filter((text) => other.ports.has(text)).map((takes): Clash => ({ kind: "port", takes })),
    ...shared.map((takes): Clash => ({ kind: "volume", takes })),
  ];
}

function portsOf(spec: ServiceSpec | undefined): readonly PortConfig[] {
  return spec?.endpoint?.ports.filter(({ publishedPort }) => publishedPort !== 0) ?? [];
}

function portText(port: PortConfig): string {
  return `port ${portKey(port)}`;
}

function volumeText(name: string): string {
  const directory = directoryOf(name);
  return directory === undefined ? `volume ${name}` : `directory ${directory}`;
}
