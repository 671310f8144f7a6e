/** These settings are common to containers and processes. Texts are SwarmKit's where its clients show them. */
import type { ContainerSpec_Ulimit } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import type { HealthConfig, Mount } from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { Duration } from "../../../api/generated/google/protobuf/duration.js";
import { invalidArgument } from "../../../rpc/status-error.js";

/** The shortest duration in a health check that SwarmKit accepts. */
const MIN_HEALTH_MS = 1;

/**
 * Validates the durations and retries of a health check.
 * @param of the beginning of the message, for example "ContainerSpec"
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkHealth(health: HealthConfig | undefined, of: string): void {
  if (!health) return;
  const { interval, timeout, startPeriod, startInterval, retries } = health;
  for (const [name, duration] of Object.entries({
    Interval: interval,
    Timeout: timeout,
    StartPeriod: startPeriod,
    StartInterval: startInterval,
  })) {
    if (isTooShort(duration)) throw invalidArgument(`${of}: ${name} in HealthConfig cannot be less than 1ms`);
  }
  if (retries < 0) throw invalidArgument(`${of}: Retries in HealthConfig cannot be negative`);
}

/**
 * Refuses two mounts with the same target.
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function refuseSharedTargets(mounts: readonly Mount[], of: string): void {
  const targets = new Set<string>();
  for (const { target } of mounts) {
    const place = target.replace(/(?<=.)\/+$/, "");
    if (targets.has(place)) throw invalidArgument(`${of}: duplicate mount point: ${target}`);
    targets.add(place);
  }
}

/**
 * Validates the name of a ulimit, and that its soft limit does not exceed the hard one.
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkUlimit({ name, soft, hard }: ContainerSpec_Ulimit, names: readonly string[], of: string): void {
  if (!names.includes(name)) throw invalidArgument(`${of}: no such ulimit: ${JSON.stringify(name)}`);
  const [least, most] = [soft, hard].map((value) => (value === -1 ? Number.POSITIVE_INFINITY : value)) as [
    number,
    number,
  ];
  if (!(least >= 0 && least <= most)) {
    throw invalidArgument(`${of}: ulimit ${name}: ${soft}:${hard} is invalid: soft must be between 0 and hard`);
  }
}

/** Returns whether a duration is too short; zero selects the default. */
function isTooShort(duration: Duration | undefined): boolean {
  const ms = (duration?.seconds ?? 0) * 1000 + (duration?.nanos ?? 0) / 1e6;
  return ms !== 0 && ms < MIN_HEALTH_MS;
}
