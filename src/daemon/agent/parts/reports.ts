/** The parts that watch the node's host, and the one that answers with what all parts have found. */
import { join } from "node:path";
import { unaryHandler } from "../../../agent/calls/call-handler.js";
import { isUnitProcess } from "../../../agent/daemon-unit.js";
import { HostWatch } from "../../../agent/host/host-watch.js";
import { savedGatewayAddresses } from "../../../agent/network/gateway-addresses.js";
import { NetworkReporter } from "../../../agent/probe/network-reporter.js";
import { UsageSampler } from "../../../agent/usage/usage-sampler.js";
import { HealthReport, NodeReportsService } from "../../../api/generated/tswarm/v1/node_reports.js";
import type { Part, PartContext } from "../part.js";
import { assignedTasks } from "./tasks.js";

export function reports({ all }: PartContext): Part {
  return { handlers: [unaryHandler(NodeReportsService.get, async () => joinedReport(all()))] };
}

/** A part that fails is named in the report, and does not hide what the others know. */
function joinedReport(parts: readonly Part[]): HealthReport {
  const shares = parts.map((part): Partial<HealthReport> => {
    try {
      return part.report?.() ?? {};
    } catch (error) {
      return { unchecked: [(error as Error).message] };
    }
  });
  const unchecked = shares.flatMap((share) => share.unchecked ?? []);
  return Object.assign(HealthReport.create(), ...shares, { unchecked });
}

export function host({ options: { runDir, settings, log }, parts }: PartContext): Part<HostWatch> {
  const offers = new HostWatch({
    stateDir: settings.stateDir,
    runDir,
    log,
    tasks: () => parts.worker.tasks(),
    engine: () => parts.containers?.engineInfo,
    directories: () => (settings.containers.noHostAccess ? undefined : parts.volumes.directories.names),
    onChange: () => parts.session.describeAnew(),
  });
  return { offers, ...watching(offers) };
}

export function networkReporter({ options: { nodeId, underlay, settings }, dataPlane, parts }: PartContext): Part {
  const { names, network, gossip } = parts;
  return watching(
    new NetworkReporter({
      nodeId,
      linkName: underlay.linkName,
      gatewayAddresses: () => savedGatewayAddresses(settings.stateDir),
      names,
      dataPlane,
      network,
      endpoints: () => gossip.directory.view().endpoints,
      members: () => gossip.view(),
      relayOpenings: () => parts.ipv6Clients.closed?.openings ?? [],
      takenSockets: () => parts.ports.takenSockets(),
    }),
  );
}

export function usage({ options: { nodeId, runDir }, parts }: PartContext): Part {
  const scripts = { name: nodeId.slice(0, 8), unitFolder: isUnitProcess() ? join(runDir, "usage") : undefined };
  const sampler = new UsageSampler({ ...assignedTasks(parts), disks: () => parts.host.disks.fileSystems, scripts });
  return { handlers: [sampler.handler], ...watching(sampler) };
}

type Watch = Required<Pick<Part, "start" | "stop" | "report">>;

function watching(watch: Watch): Watch {
  return { start: () => watch.start(), stop: () => watch.stop(), report: () => watch.report() };
}
