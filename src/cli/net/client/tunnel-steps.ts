/**
 * Judges the tunnels from the node that a client calls to its backends, by the nodes' own probes. The module is pure.
 */
import type { Network, Node } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { MeshBackend } from "../../../api/generated/tswarm/v1/probe.js";
import { isDown } from "../../../diagnosis/facts.js";
import { LOST_TCP, lostTcpRemedy } from "../../../diagnosis/network/lost-tcp-wording.js";
import { hostOf } from "../../../diagnosis/wording.js";
import { encryptionOf } from "../../../model/encryption/network-encryption.js";
import { type Finding, say } from "../../../model/findings/finding.js";
import { DEFAULT_DATA_PATH_PORT } from "../../../model/network/data-path.js";
import { nameList } from "../../../operations/name-list.js";
import { networkName, nodeName } from "../../../operations/objects.js";
import { lossFindings, measuredLosses } from "../check/losses.js";
import type { Evidence } from "../path/evidence.js";
import { run, TUNNEL } from "../path/hops.js";
import { reportOf, silenceCause } from "../path/lost-steps.js";
import { blackHole } from "../path/service-steps.js";

interface Tunnels extends Pick<Evidence, "snapshot" | "observations"> {
  /** Where they begin. */
  readonly node: Node;
  readonly ingress: Network;
  readonly isTcp: boolean;
}

/** Returns the first step of each level that is not "ok", the gravest last; or else one for all tunnels. */
export function tunnelSteps(tunnels: Tunnels, backends: readonly MeshBackend[]): readonly Finding[] {
  const byNode = Map.groupBy(
    backends.filter(({ nodeId }) => nodeId !== tunnels.node.id),
    ({ nodeId }) => nodeId,
  );
  if (byNode.size === 0) return [];
  const faults = [...byNode].flatMap(([nodeId, some]) => {
    const fault = tunnelFault(tunnels, nodeId, some[0]!.tunnelState);
    if (!fault || some.some(({ getsConnections }) => getsConnections)) return fault ?? [];
    return TUNNEL.warning("avoided", say`${fault.message}, so the tasks there get no connections`, fault.advice);
  });
  const peers = nameList([...byNode.keys()].map((id) => hostOf(tunnels.snapshot, id)));
  if (faults.length === 0) return [TUNNEL.ok("open", say`to ${peers}`)];
  return ["warning", "unknown", "error"].flatMap((level) => faults.find((one) => one.level === level) ?? []);
}

function tunnelFault(tunnels: Tunnels, peerId: string, state: string): Finding | undefined {
  const { snapshot, node, ingress } = tunnels;
  const peer = hostOf(snapshot, peerId);
  const way = say`from ${nodeName(node)} to ${peer}`;
  const encryption = encryptionOf(ingress.spec?.driverConfig?.options);
  const dataPathPort = node.VXLANUDPPort || DEFAULT_DATA_PATH_PORT;
  if (state === "unreachable") {
    if (isDown(snapshot.nodes.get(peerId)))
      return TUNNEL.error("node-down", say`node ${peer} is down`, run("why", peer));
    const subject = { kind: "tunnel", network: networkName(ingress), ...(encryption && { encryption }) } as const;
    const { code, message, advice } = silenceCause({ ...tunnels, dataPathPort }, subject, node.id, peerId);
    return TUNNEL.error(code, say`${way}: ${message}`, advice);
  }
  // A connection needs both directions, and each end reports its own.
  for (const [from, to] of [
    [node.id, peerId],
    [peerId, node.id],
  ] as const) {
    const { tcpLosses = [], blackHoles = [] } = reportOf(tunnels, from) ?? {};
    const lost = tunnels.isTcp && tcpLosses.find((one) => one.peerId === to);
    if (lost) {
      const remedy = lostTcpRemedy({
        node: hostOf(snapshot, from),
        linkName: lost.linkName,
        dataPathPort,
        isEncrypted: encryption !== undefined,
      });
      return TUNNEL.error(
        "tcp-lost",
        say`from ${hostOf(snapshot, from)} to ${hostOf(snapshot, to)}: ${LOST_TCP}`,
        remedy,
      );
    }
    const hole = blackHoles.find((one) => one.peerId === to && one.networkId === ingress.id);
    if (hole) return blackHole(tunnels, way, hole.mtu);
  }
  if (state === "recovering")
    return TUNNEL.warning(
      "recovering",
      say`${way}: the tunnel was down a moment ago, and answers again; if this warning stays, look for an unstable link between the hosts`,
    );
  if (state !== "reachable")
    return TUNNEL.unknown(
      "not-probed",
      say`${way}: it is not known whether the tunnel works, because no probe has passed the tunnel yet`,
      run("net check"),
    );
  const ends = [node, snapshot.nodes.get(peerId) ?? []].flat();
  const reports = new Map(
    [...ends].flatMap(({ id }) => (snapshot.reports.has(id) ? [[id, snapshot.reports.get(id)!]] : [])),
  );
  const [loss] = lossFindings(measuredLosses(ends, reports));
  return loss && TUNNEL.warning("loss", say`${way}: ${loss.message}`, loss.advice);
}
