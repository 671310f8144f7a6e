/** Decides what to refuse and what to warn of, when others use the volumes and ports that a service asks for. Pure. */
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { nodeMatches } from "../../../../model/constraint.js";
import { stackOf } from "../../../../model/labels/stack-labels.js";
import { hasComposeMeaning } from "../../../../model/stacks/compose-meaning.js";
import {
  isRival,
  newlyWritten,
  removalCommand,
  rivalText,
  type WrittenVolume,
  writtenText,
} from "../../../../model/volumes/standalone-containers.js";
import { volumeBinding } from "../../../../model/volumes/volume-use.js";
import type { StoreReader } from "../../../../store/tables.js";
import { hostnameOf } from "../../../calls/names.js";
import type { SpecChange } from "../../../control/hooks.js";
import { readConstraints } from "../../../scheduler/requirements.js";
import { PINS } from "../volumes/records.js";
import { type Host, newPorts, type OpenedPort, type Replacement, takenPortText } from "./taken-ports.js";

/** A container on every node would fill the screen. */
const MAX_WARNINGS = 10;

/** What a service asks for that it did not have before. */
export interface Claim {
  readonly spec: ServiceSpec;
  readonly volumes: readonly WrittenVolume[];
  readonly ports: readonly OpenedPort[];
  /** The project of Compose whose containers a takeover stops first. Only a dry run may count on that. */
  readonly replaces?: string | undefined;
}

/** What is known of the deployment that makes a claim. */
export interface Circumstances extends Replacement {
  /** A takeover is only warned of the ports that it takes. */
  readonly isTakeover?: boolean;
}

export interface Findings {
  readonly service: string;
  readonly refusal: string | undefined;
  readonly warnings: readonly string[];
}

export function claimsOf(changes: readonly SpecChange[], read: StoreReader): readonly Claim[] {
  return changes.flatMap(({ spec, before }) => {
    const volumes = newlyWritten(spec, before);
    const ports = newPorts(spec, before, read);
    const replaces = !before && hasComposeMeaning(spec?.annotations?.labels) ? stackOf({ spec }) : undefined;
    return spec && volumes.length + ports.length > 0 ? { spec, volumes, ports, replaces } : [];
  });
}

export function findingsOf(
  { spec, volumes, ports, replaces }: Claim,
  all: readonly Host[],
  read: StoreReader,
  circumstances: Circumstances,
): Findings {
  const hosts = replaces ? all.map((host) => withoutProject(host, replaces)) : all;
  const constraints = readConstraints(spec.task?.placement?.constraints ?? []);
  const suitable = hosts.filter(({ node }) => !constraints || nodeMatches(constraints, node));
  const found = volumes.flatMap((volume) => {
    const { use } = volume;
    const holder = volumeBinding(use, spec) === "pinned" && PINS.get(read, use.name)?.nodeId;
    const sharing = use.kind === "remote" ? hosts : suitable.filter(({ node }) => !holder || node.id === holder);
    return sharing.flatMap((host) => volumeFindings(volume, host));
  });
  const taken = takenPortText(spec, ports, { hosts, suitable }, read, circumstances);
  const warnings = [
    ...found.flatMap(({ warning }) => warning ?? []),
    ...(taken && circumstances.isTakeover ? [taken] : []),
  ];
  const more = warnings.length > MAX_WARNINGS ? [`${warnings.length - MAX_WARNINGS} more such warnings`] : [];
  return {
    service: spec.annotations?.name ?? "",
    refusal: found.find(({ refusal }) => refusal)?.refusal ?? (circumstances.isTakeover ? undefined : taken),
    warnings: [...warnings.slice(0, MAX_WARNINGS), ...more],
  };
}

function withoutProject({ node, containers, listeners, sockets }: Host, project: string): Host {
  // The engine listens on the ports that it publishes.
  const freed = containers.flatMap((one) => (one.project === project ? one.ports.map(({ port }) => port) : []));
  return {
    node,
    containers: containers.filter((one) => one.project !== project),
    listeners,
    sockets: sockets && { all: sockets.all.filter(({ port }) => !freed.includes(port)) },
  };
}

function volumeFindings(volume: WrittenVolume, { node, containers }: Host): { refusal?: string; warning?: string }[] {
  const where = `node ${hostnameOf(node)}`;
  return containers.map((container) => {
    const who = `container ${container.name} on ${where}`;
    if (!isRival(volume, container)) {
      const isShared = container.isRunning && container.mounts.some((mount) => volume.names.includes(mount.volume));
      return isShared
        ? {
            warning: `${who} does not belong to a service, and can also write to ${writtenText(volume)}; stop the container unless it is meant to share the data`,
          }
        : {};
    }
    if (container.isRunning) return { refusal: rivalText(volume, container, where) };
    return {
      warning:
        `${who} is stopped, but when the Docker Engine restarts, it will start as a second server on ${writtenText(volume)}; ` +
        `to remove the container, run "${removalCommand(container)}" on that node`,
    };
  });
}
