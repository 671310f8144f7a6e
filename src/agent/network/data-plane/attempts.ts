/** Turns what the kernel refuses during a pass into problems, so that the pass goes on. */
import type { NodeWanted } from "../../../../overlay/wanted.js";
import { type TunnelNeeds, usesWireguard } from "../encryption/tunnel-wanted.js";
import type { KernelPort } from "../kernel/kernel-port.js";
import type { DataPlaneProblem } from "./data-plane-protocol.js";

export function problemsOf(place: string, work: () => void): readonly DataPlaneProblem[] {
  try {
    work();
    return [];
  } catch (error) {
    return [{ place, text: error instanceof Error ? error.message : String(error) }];
  }
}

/** Returns a problem for each network that needs the WireGuard device, so that no task starts on one that it cannot use. */
export function tunnelProblems(
  { tunnel }: KernelPort,
  part: "extend" | "trim",
  wanted: NodeWanted,
  needs: TunnelNeeds | undefined,
  verify: boolean,
): readonly DataPlaneProblem[] {
  const problems = problemsOf("host", () => {
    if (needs && !tunnel) throw new Error("the kernel has no WireGuard");
    tunnel?.[part](needs, verify);
  });
  const networks = wanted.networks.filter(usesWireguard);
  return networks.length === 0
    ? problems
    : networks.flatMap(({ id }) => problems.map((one) => ({ ...one, place: id })));
}
