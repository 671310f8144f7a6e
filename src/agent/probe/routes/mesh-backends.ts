/** Joins a port's backends with what the node's own probes have found. The module is pure. */
import type { MeshBackend } from "../../../api/generated/tswarm/v1/probe.js";
import { pathKey, pathKindOf } from "../../gossip/paths/paths.js";
import type { PortBackend } from "../../network/data-plane/data-plane-protocol.js";
import type { PathView } from "../members.js";

export function withTunnels(backends: readonly PortBackend[], paths: readonly PathView[]): readonly MeshBackend[] {
  const states = new Map(paths.map((path) => [pathKey(path), path.state]));
  return backends.map(({ encryption, ...backend }) => ({
    ...backend,
    tunnelState: states.get(pathKey({ nodeId: backend.nodeId, kind: pathKindOf({ encryption }) })) ?? "",
  }));
}
