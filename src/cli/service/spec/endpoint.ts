import {
  type EndpointSpec,
  EndpointSpec_ResolutionMode as Mode,
} from "../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  type PortConfig,
  PortConfig_PublishMode as PublishMode,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { portRanges } from "../../../model/ports/port-ranges.js";
import { UsageError } from "../../failure.js";
import {
  formatPort,
  formatRange,
  type PortSelector,
  portFinder,
  protocolName,
  refuseDuplicatePorts,
} from "../../values/port.js";

/** A change of how a service is reached. */
export interface EndpointEdit {
  readonly mode?: "vip" | "dnsrr";
  readonly publish: readonly PortConfig[];
  readonly unpublish: readonly PortSelector[];
}

/**
 * Applies the change. Removals come first, so that one command can move a port.
 * @param flag the flag that the ports come from, for errors
 * @throws UsageError when a removal matches nothing, or the ports conflict with each other
 */
export function editEndpoint(
  current: EndpointSpec | undefined,
  edit: EndpointEdit,
  flag: string,
): EndpointSpec | undefined {
  if (edit.mode === undefined && edit.publish.length === 0 && edit.unpublish.length === 0) return current;
  const kept = new Set(current?.ports);
  const find = portFinder([...kept]);
  for (const selector of edit.unpublish) {
    const removed = find(selector).filter((port) => kept.delete(port));
    if (removed.length === 0) {
      const has = `it publishes ${
        portRanges([...kept])
          .flatMap((range) => formatRange(range))
          .join(", ") || "no ports"
      }`;
      // As with docker, a single number is the port of the container.
      const meant = selector.publishedPort
        ? undefined
        : [...kept].find((port) => port.publishedPort === selector.targetPort && port.protocol === selector.protocol);
      if (meant) {
        const both = `${meant.publishedPort}:${meant.targetPort}/${protocolName(meant.protocol)}`;
        throw new UsageError(
          `--publish-rm: a single number means the container's port, but ${meant.publishedPort} is a published port; to remove that port, write --publish-rm ${both}`,
        );
      }
      throw new UsageError(
        `--publish-rm: the service does not publish ${selector.publishedPort ? `${selector.publishedPort}:` : ""}${selector.targetPort}/${protocolName(selector.protocol)}: ${has}`,
      );
    }
  }
  const ports = [...kept];
  const known = new Set(ports.map(identity));
  for (const port of edit.publish) {
    if (!known.has(identity(port))) ports.push(port);
    known.add(identity(port));
  }
  refuseDuplicatePorts(ports, flag);
  const mode = edit.mode === undefined ? (current?.mode ?? Mode.VIP) : edit.mode === "vip" ? Mode.VIP : Mode.DNSRR;
  const ingress = ports.find((port) => port.publishMode === PublishMode.INGRESS);
  if (mode === Mode.DNSRR && ingress !== undefined) {
    throw new UsageError(
      `${flag}: ${formatPort(ingress)} needs a virtual IP, which --endpoint-mode dnsrr does not provide; publish it with mode=host`,
    );
  }
  return { mode, ports };
}

function identity({ targetPort, publishedPort, protocol, publishMode }: PortConfig): string {
  return `${targetPort} ${publishedPort} ${protocol} ${publishMode}`;
}
