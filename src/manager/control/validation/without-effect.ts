/**
 * Refuses settings that no node would apply, where ignoring them would open access. Earlier releases stored them, so only new ones are refused. Clients
 * warn of the harmless ones: see src/model/without-effect.ts.
 */
import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { Privileges_SeccompOpts_SeccompMode as SeccompMode } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { socketProblems } from "../../../model/docker/docker-socket.js";
import { containerOf } from "../../../model/workload.js";
import { invalidArgument } from "../../../rpc/status-error.js";

/**
 * Validates that every restriction takes effect.
 * @param stored the service as it is, which may keep what it has and be rolled back; undefined for a new one
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkEffect(spec: ServiceSpec, stored: Service | undefined): void {
  const known = [stored?.spec, stored?.previousSpec].flatMap((one) => (one ? problemsOf(one) : []));
  const fresh = problemsOf(spec).find((problem) => !known.includes(problem));
  if (fresh !== undefined) throw invalidArgument(fresh);
}

/** Lists the restrictions that have no effect, each in one line. */
export function problemsOf(spec: ServiceSpec): readonly string[] {
  const { seccomp } = containerOf(spec.task)?.privileges ?? {};
  const isIgnored = seccomp && seccomp.profile.length > 0 && seccomp.mode !== SeccompMode.CUSTOM;
  return [
    ...(isIgnored ? ["ContainerSpec: a seccomp profile needs the seccomp mode custom"] : []),
    ...socketProblems(spec),
  ];
}
