/** Asks the nodes whose published ports have failed for the routes and rules that those very probes meet. */
import { isIP } from "node:net";
import { RouteFault_Kind as Kind } from "../../../api/generated/tswarm/v1/network_report.js";
import { NetworkProbeService, ProbeKind } from "../../../api/generated/tswarm/v1/probe.js";
import { attempt } from "../../../async/attempt.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { callingAddresses } from "../../../diagnosis/connections/lists.js";
import { orMissing } from "../../../diagnosis/missing-evidence.js";
import type { Connection } from "../../../operations/connection.js";
import { snapshotOf } from "../../../operations/snapshot/cluster-snapshot.js";
import type { NodeReports } from "../../../operations/snapshot/node-reports.js";
import { CommandError } from "../../failure.js";
import { entrancesOf, requestOf } from "../client/plan.js";
import { type CompletedProbe, probeSucceeded } from "./diagnose.js";
import type { ClusterFacts } from "./plan.js";

const CALL_TIMEOUT_MS = 5000;
/** Each question makes a node read its firewall. */
const MAX_QUESTIONS = 32;

type Obstacle = Pick<CompletedProbe, "routeFault" | "blockedBy">;

/** Adds to each failed probe of a port the fault of its route, or the rule that stops it. */
export async function withRouteFaults(
  connection: Connection,
  facts: ClusterFacts,
  reports: NodeReports,
  checked: readonly CompletedProbe[],
): Promise<readonly CompletedProbe[]> {
  const snapshot = snapshotOf(facts);
  const asked = new Map<string, Promise<Obstacle>>();
  const faultOf = async (one: CompletedProbe): Promise<Obstacle> => {
    const { nodeId, toNodeId = "", probe, subject } = one;
    if (subject.kind !== "port" || probeSucceeded(one) || one.isToDownNode) return {};
    const reply = reports.get(toNodeId);
    const reported = reply && "report" in reply ? reply.report.network?.routeFaults : [];
    const total = reported?.find(
      ({ kind, address }) => kind === Kind.TO_TASKS && address.includes(":") === !!subject.isNative,
    );
    const [client] = callingAddresses(snapshot.nodes.get(nodeId)!, isIP(probe.address) === 6);
    const key = `${client} ${probe.address} ${subject.port}`;
    if (total || !client || nodeId === toNodeId || (asked.size >= MAX_QUESTIONS && !asked.has(key)))
      return { routeFault: total };
    return getOrAdd(asked, key, async () => {
      const port = { protocol: probe.kind === ProbeKind.PROBE_DATAGRAM ? "udp" : "tcp", port: probe.port } as const;
      const question = { client, port, host: toNodeId };
      // A port that the cluster could not allocate is probed too.
      const [entrance] = attempt(() => entrancesOf(snapshot, question), CommandError) ?? [];
      if (!entrance) return {};
      const request = requestOf(question, entrance);
      const answer = await orMissing(connection.call(NetworkProbeService.followClient, request, CALL_TIMEOUT_MS));
      const ways = "ways" in answer ? answer.ways : [];
      return {
        routeFault: ways.every((way) => way.routeFault) ? ways[0]?.routeFault : undefined,
        blockedBy: ways.every((way) => way.blockedBy) ? ways[0]?.blockedBy : undefined,
      };
    });
  };
  return Promise.all(checked.map(async (one) => ({ ...one, ...(await faultOf(one)) })));
}
