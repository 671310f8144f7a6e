/** The kernel settings that IPVS needs in a namespace where it translates addresses. */
import type { IpvsTimeouts } from "../../native-bindings/ipvs/objects.js";
import type { IpvsSocket } from "../../native-bindings/ipvs/socket.js";
import type { Sysctl } from "../sysctl.js";

/** The first kernel that reschedules a connection that reuses a port without losing its first packet. */
const REUSE_WITHOUT_LOSS: readonly [number, number] = [5, 9];
/** The first kernel that estimates rates in separate threads, some for each namespace. */
const ESTIMATOR_THREADS: readonly [number, number] = [6, 2];

/**
 * The IPVS sysctls that this driver sets:
 * - `conntrack`: connection tracking knows the translated connections, which rules by state and source translation behind IPVS
 *   need.
 * - `expire_nodest_conn`: connections to a removed destination end at once; without it, UDP senders get EPERM for minutes.
 * - `expire_quiescent_template`: a draining destination gets no new connections through persistence either.
 * - `conn_reuse_mode`: what happens when a client reuses the port of a finished connection. 1 schedules it anew, so that a
 *   draining destination gets no new connections. Before 5.9 that dropped the first packet and cost a second, so 0 is the lesser
 *   evil there.
 * - `snat_reroute`: would route an answer a second time, and without the link on which it has arrived.
 * - `run_estimation`: estimates packet rates, which are not used here.
 * @param release the kernel's release, as `uname -r` prints it
 */
export function ipvsSettings(release: string): readonly Sysctl[] {
  return [
    ["net/ipv4/vs/conntrack", "1"],
    ["net/ipv4/vs/expire_nodest_conn", "1"],
    ["net/ipv4/vs/expire_quiescent_template", "1"],
    ["net/ipv4/vs/snat_reroute", "0"],
    ["net/ipv4/vs/conn_reuse_mode", isAtLeast(release, REUSE_WITHOUT_LOSS) ? "1" : "0"],
    ...(isAtLeast(release, ESTIMATOR_THREADS) ? [["net/ipv4/vs/run_estimation", "0"] as const] : []),
  ];
}

/**
 * Default timeouts in seconds. Established TCP gets the five days of connection tracking, because the IPVS default of 15
 * minutes ends an idle connection before its first keepalive, which comes after two hours. UDP keeps the default.
 *
 * `tcpFinS` is the timer of FIN_WAIT, in which the server has closed its side and the client may still send. When the
 * client closes first, the state is CLOSE_WAIT, whose timer of 60 s cannot be set (ip_vs_proto_tcp.c).
 */
const TIMEOUTS = { tcpS: 5 * 24 * 3600, tcpFinS: 3600, udpS: 300 } as const;

/**
 * Compares the IPVS timeouts with the wanted ones.
 * @returns the timeouts as one setting that differs; nothing when they are as wanted
 */
export function differingTimeouts(ipvs: IpvsSocket, chosen: Partial<IpvsTimeouts> = {}): readonly Sysctl[] {
  const wanted = { ...TIMEOUTS, ...chosen };
  const found = ipvs.timeouts();
  const isWanted = (Object.keys(TIMEOUTS) as (keyof typeof TIMEOUTS)[]).every((name) => found[name] === wanted[name]);
  return isWanted ? [] : [["IPVS timeouts", Object.values(wanted).join(" ")]];
}

/**
 * Sets the IPVS timeouts where they differ.
 * @returns the number of settings written
 */
export function setTimeouts(ipvs: IpvsSocket, chosen: Partial<IpvsTimeouts> = {}): number {
  const differing = differingTimeouts(ipvs, chosen).length;
  if (differing > 0) ipvs.setTimeouts({ ...TIMEOUTS, ...chosen });
  return differing;
}

/** @param release as `uname -r` prints it */
export function isAtLeast(release: string, [major, minor]: readonly [number, number]): boolean {
  const [, foundMajor, foundMinor] = /^(\d+)\.(\d+)/.exec(release) ?? [];
  return Number(foundMajor) > major || (Number(foundMajor) === major && Number(foundMinor) >= minor);
}
