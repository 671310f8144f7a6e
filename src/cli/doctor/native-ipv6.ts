/** Checks the host's rules for the IPv6 packets that it forwards: those of native ports, and of tasks' outbound connections. */
import { DOCKER_USER } from "../../../netns/host-firewall/docker-user-plan.js";
import { checkForwardedIpv6 } from "../../../netns/host-firewall/traffic-paths.js";
import { GATEWAY_BRIDGE } from "../../../overlay/names.js";
import type { ForwardedIpv6, PublishedService } from "../../api/generated/tswarm/v1/node.js";
import type { NativePort } from "../../api/generated/tswarm/v1/probe.js";
import { type Ipv6Host, nativePortChanges, observeIpv6Host } from "../../firewall/native-ports.js";
import { allowListOfService } from "../../firewall/published-ports.js";
import { about, say } from "../../model/findings/finding.js";
import { ALLOW_FROM_LABEL, allowsClient, type TransportPort } from "../../model/network/allow-lists.js";
import { nativePortsText } from "../../model/ports/native-ports.js";
import { type PortRange, portRanges, publishedText } from "../../model/ports/port-ranges.js";
import { carrying, pathFinding } from "./firewall.js";
import type { DoctorFinding } from "./json.js";

/** A global address that is not assigned to anybody. */
const STRANGER = "3000::1";

/** @returns nothing on a host that forwards no IPv6 for its tasks */
export async function checkIpv6Firewall(
  forwarded: ForwardedIpv6 | undefined,
  services: readonly PublishedService[] = [],
): Promise<readonly DoctorFinding[]> {
  const { nativePorts = [], hasOutbound = false } = forwarded ?? {};
  if (nativePorts.length === 0 && !hasOutbound) return [];
  try {
    const paths = checkForwardedIpv6(GATEWAY_BRIDGE, { hasNativePorts: nativePorts.length > 0, hasOutbound });
    const unlisted = nativePorts.filter((port) => isForStrangers(port, services));
    const findings = paths.map((path) => carrying("tasks", pathFinding(path)));
    return [...findings, ...(unlisted.length > 0 ? [await checkNativePorts(unlisted)] : [])];
  } catch (error) {
    const { unknown } = about("IPv6", { describe: "the host's IPv6 rules" });
    return [unknown("unread", (error as Error).message, "run tsctl as root")];
  }
}

/** Returns whether a port has no list of clients, or one that admits the IPv6 internet. */
export function isForStrangers(
  { protocol, publishedPort }: NativePort,
  services: readonly PublishedService[],
): boolean {
  const service = services.find(({ ports }) =>
    ports.some((one) => one.protocol === protocol && one.publishedPort === publishedPort),
  );
  const port = { protocol: protocol as TransportPort["protocol"], port: publishedPort };
  return allowsClient(service && allowListOfService(service), port, STRANGER);
}

async function checkNativePorts(ports: readonly NativePort[]): Promise<DoctorFinding> {
  const { ok, warning } = about("native ports", { describe: "whether native ports bypass rules of the input chain" });
  const host = observeIpv6Host(GATEWAY_BRIDGE);
  const changes = await nativePortChanges(host, ports);
  const open = ports.filter((_, at) => changes[at]!.bypassedRule !== "");
  if (open.length === 0) return ok("filtered", "no IPv6 port bypasses a rule of the input chain");
  const rules = [...new Set(changes.flatMap(({ bypassedRule }) => bypassedRule || []))];
  const found = say`IPv6 clients reach ${nativePortsText(open)} through the firewall's forward chain instead of the input chain; so these clients bypass ${rules.join(" and ")}`;
  const choices = say`if that is intended, allow these clients in the input chain too; to allow only some clients, list them in the label ${ALLOW_FROM_LABEL}; the command below blocks all IPv6 clients`;
  const commands = portRanges(open).map((port) => closeCommand(host, port));
  return warning("bypassed", say`${found}; ${choices}`, { command: commands.join(" && ") });
}

/** A drop in one firewall is enough. An engine moves its own chain to the front again, so the rule goes there. */
function closeCommand({ firewalls }: Ipv6Host, port: PortRange): string {
  const engine = firewalls.find(
    ({ program, table, chains }) => program !== "nft" && table === "filter" && chains.has(DOCKER_USER),
  );
  const start = engine ? `${engine.program} -I ${DOCKER_USER}` : "ip6tables -I FORWARD";
  return `${start} -o ${GATEWAY_BRIDGE} -p ${port.protocol} -m conntrack --ctorigdstport ${publishedText(port).replace("-", ":")} --ctdir ORIGINAL -j DROP`;
}
