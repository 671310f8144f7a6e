/** Decides what to refuse and what to warn of, when others use the volumes and ports that a service asks for. Pure. */
import { isIP } from "node:net";
import type { Node } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { FindUsersResponse } from "../../../../api/generated/tswarm/v1/volumes.js";
import { nodeMatches } from "../../../../model/constraint.js";
import { stackOf } from "../../../../model/labels/stack-labels.js";
import { describeShadowedPort } from "../../../../model/ports/host-listeners.js";
import { portKey, restrictionOf } from "../../../../model/ports/publish-label.js";
import { hasComposeMeaning } from "../../../../model/stacks/compose-meaning.js";
import {
  isRival,
  newlyPublished,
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

/** A range of ports, or a container on every node, would fill the screen. */
const MAX_WARNINGS = 10;
const ALL_ADDRESSES = ["", "0.0.0.0", "::"];

/** What a service asks for that it did not have before. */
export interface Claim {
  readonly spec: ServiceSpec;
  readonly volumes: readonly WrittenVolume[];
  readonly ports: readonly PortConfig[];
  /** The project of Compose whose containers a takeover stops first. Only a dry run may count on that. */
  readonly replaces?: string | undefined;
}

export interface Host extends FindUsersResponse {
  readonly node: Node;
}

export interface Findings {
  readonly service: string;
  readonly refusal: string | undefined;
  readonly warnings: readonly string[];
}

export function claimsOf(changes: readonly SpecChange[], read: StoreReader): readonly Claim[] {
  // A port that passes from one service to another is taken from nobody else.
  const published = new Set(read.all("service").flatMap(({ spec }) => spec?.endpoint?.ports.map(portKey) ?? []));
  return changes.flatMap(({ spec, before }) => {
    const volumes = newlyWritten(spec, before);
    const ports = newlyPublished(spec, before).filter((port) => !published.has(portKey(port)));
    const replaces = !before && hasComposeMeaning(spec?.annotations?.labels) ? stackOf({ spec }) : undefined;
    return spec && volumes.length + ports.length > 0 ? { spec, volumes, ports, replaces } : [];
  });
}

export function findingsOf(
  { spec, volumes, ports, replaces }: Claim,
  all: readonly Host[],
  read: StoreReader,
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
  const { addressesOf } = restrictionOf(spec);
  const warnings = [
    ...found.flatMap(({ warning }) => warning ?? []),
    ...ports.flatMap(
      (port) => portWarning(port, addressesOf(port), port.publishMode === PublishMode.HOST ? suitable : hosts) ?? [],
    ),
  ];
  const more = warnings.length > MAX_WARNINGS ? [`${warnings.length - MAX_WARNINGS} more such warnings`] : [];
  return {
    service: spec.annotations?.name ?? "",
    refusal: found.find(({ refusal }) => refusal)?.refusal,
    warnings: [...warnings.slice(0, MAX_WARNINGS), ...more],
  };
}

function withoutProject({ node, containers, listeners }: Host, project: string): Host {
  // The engine listens on the ports that it publishes.
  const ports = containers.flatMap((one) => (one.project === project ? one.ports : []));
  const freed = ports.map(({ port }) => port.split("/").reverse().join("/"));
  const others = listeners.split(",").filter((one) => !freed.includes(one));
  return { node, containers: containers.filter((one) => one.project !== project), listeners: others.join() };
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

function portWarning(
  port: PortConfig,
  addresses: readonly string[] | undefined,
  hosts: readonly Host[],
): string | undefined {
  const meets = (address: string) =>
    !addresses || ALL_ADDRESSES.includes(address) || addresses.some((one) => one === address || !isIP(one));
  const users = hosts.flatMap(({ node, containers, listeners }) => {
    const container = containers.find(({ ports }) =>
      ports.some((one) => one.port === portKey(port) && meets(one.address)),
    );
    // Nodes do not say on which addresses their programs listen.
    return container || (!addresses && listensOn(listeners, port)) ? { host: hostnameOf(node), container } : [];
  });
  if (users.length === 0) return undefined;
  const named = users.find(({ container }) => container);
  if (named)
    return `port ${portKey(port)} is already published by container ${named.container!.name} on node ${named.host}, and the container and the service cannot both use it`;
  if (port.publishMode === PublishMode.HOST) return undefined;
  return describeShadowedPort(
    { protocol: protocolOf(port), port: port.publishedPort },
    users.map(({ host }) => host),
  );
}

export function listensOn(listeners: string, port: PortConfig): boolean {
  return `,${listeners},`.includes(`,${protocolOf(port)}/${port.publishedPort},`);
}

function protocolOf({ protocol }: PortConfig): string {
  return Protocol[protocol]?.toLowerCase() ?? "";
}
