import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { isPaused, isUnfinished } from "../../model/updates/last-converged.js";
import { findService, serviceName } from "../../operations/objects.js";
import { changeService } from "../../operations/services/change-service.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, ExitCode, UsageError } from "../failure.js";
import type { Action } from "../invocation.js";
import { printChanged } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { parseWhole } from "../values/amount.js";
import { addWaitFlags, detachFrom, readWaitFlags, waitForService } from "./progress/wait.js";
import { withReplicas } from "./spec/mode.js";
import { warnOfVolumes } from "./volume-warnings.js";

/** Implements `tsctl service scale SERVICE=REPLICAS…`. */
export const scaleServices: Action = async (invocation) => {
  const waiting = readWaitFlags(invocation.flags);
  const wanted = readScales(invocation.args);
  const connection = await invocation.connect();
  // All services are found and checked before the first one is changed.
  const found = await Promise.all(wanted.map(({ service }) => findService(connection, service)));
  for (const [at, service] of found.entries()) {
    if (service.spec === undefined) throw new CommandError(`service ${service.id} has no spec to update`);
    const mode = withReplicas(service.spec, wanted[at]!.replicas, wanted[at]!.argument);
    await warnOfVolumes(invocation, connection, { current: service, spec: { ...service.spec, mode } });
  }
  for (const [at, service] of found.entries()) {
    const { replicas, argument } = wanted[at]!;
    // An unchanged specification would make another attempt at a paused update.
    const mode = service.spec?.mode;
    if (isUnfinished(service) && mode?.$case === "replicated" && mode.value.replicas === replicas) continue;
    await changeService(connection, service, (spec) => ({ ...spec, mode: withReplicas(spec, replicas, argument) }));
  }
  const changed = found.map((service) => ({ id: service.id, name: serviceName(service) }));
  printChanged(invocation, changed, "name");
  printWarnings(invocation.terminal, found.flatMap(pauseWarnings));
  if (waiting.detach) return detachFrom(invocation, connection, changed);
  for (const service of changed) {
    const awaited = { ...service, rollbackWanted: true, needsAllReplicas: true };
    const status = await waitForService(invocation, connection, awaited, waiting);
    if (status !== ExitCode.success) return status;
  }
  return undefined;
};

function pauseWarnings(service: Service): readonly string[] {
  if (!isPaused(service)) return [];
  return [
    `service ${serviceName(service)} was scaled, but its earlier update is still paused; a change of the number of replicas does not resume an update; to see why the update is paused, run "tsctl why ${serviceName(service)}"`,
  ];
}

/** Defines `tsctl service scale` and its flags. */
export const SERVICE_SCALE_COMMAND: CommandDefinition = {
  configure: addWaitFlags,
  helpText: "\nExample:\n  tsctl service scale web=5 api=2",
  run: scaleServices,
};

/** The service and the number of replicas in one argument of `service scale`. */
export interface Scale {
  readonly argument: string;
  readonly service: string;
  readonly replicas: number;
}

/** Reads the arguments, such as `web=5 api=2`. @throws UsageError */
export function readScales(args: readonly string[]): Scale[] {
  const scales = args.map((argument, position) => {
    const at = argument.lastIndexOf("=");
    const next = args[position + 1] ?? "";
    if (at < 1) {
      const instead = `${argument || "web"}=${/^\d+$/.test(next) ? next : 5}`;
      throw new UsageError(`"${argument}" is not SERVICE=REPLICAS; use ${instead}`);
    }
    return { argument, service: argument.slice(0, at), replicas: parseWhole(argument.slice(at + 1), argument) };
  });
  const twice = scales.find(({ service }, at) => scales.findIndex((other) => other.service === service) < at);
  if (twice) throw new UsageError(`service ${twice.service} is specified twice`);
  return scales;
}
