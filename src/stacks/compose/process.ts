/** Converts a service of containers in a Compose file into one of processes. */
import type { ContainerSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { ProcessSpec } from "../../api/generated/tswarm/v1/process.js";
import { isProcessLabel, labelEntries } from "../../model/process/process-labels.js";
import { containerVariables, SECRET_ENV_LABEL, variableEntries } from "../../model/secrets/secret-variables.js";
import { processRuntime } from "../../model/workload.js";
import type { Field } from "./field.js";
import type { ComposeWarnings } from "./warnings.js";

/** The key of tswarm for a service that runs a process of its nodes instead of a container. */
export const PROCESS_KEY = "x-tswarm-process";

/** The keys without effect on a process, which uses the files of its node. */
const CONTAINERS_ONLY =
  "credential_spec devices gpus image init isolation label_file logging oom_score_adj platform privileged pull_policy read_only " +
  "security_opt stdin_open sysctls tty umask";

/** Returns the runtime of the processes. @param container what the file would give a container */
export function readProcess(
  service: Field,
  name: string,
  container: ContainerSpec,
  notes: ComposeWarnings,
): NonNullable<TaskSpec["runtime"]> {
  for (const key of CONTAINERS_ONLY.split(" "))
    if (service.get(key)) notes.ignore(`${key} of a service that runs without a container`, name);
  const labels = Object.keys(service.get("labels")?.labels() ?? {});
  if (labels.some((label) => !label.startsWith(SECRET_ENV_LABEL) && !isProcessLabel(label)))
    notes.ignore("labels of a service that runs without a container", name);
  if (service.get("deploy")?.get("resources")?.get("reservations")?.get("devices")) {
    notes.ignore("deploy.resources.reservations.devices of a service that runs without a container", name);
  }
  const command = [...container.command, ...container.args];
  if (command.length === 0) throw service.error('the service has no command; add "command: PROGRAM ARGUMENTS"');
  const { dnsConfig, env, healthcheck } = container;
  return processRuntime(
    ProcessSpec.fromPartial({
      ...container,
      command,
      // A process has no image whose variable a bare name could leave out.
      env: variableEntries(containerVariables(container), [
        ...env.filter((text) => text.includes("=")),
        ...labelEntries(container.labels),
      ]),
      dnsNameservers: dnsConfig?.nameservers,
      dnsSearch: dnsConfig?.search,
      dnsOptions: dnsConfig?.options,
      healthcheck: healthcheck?.test[0] === "NONE" ? undefined : healthcheck,
    }),
  );
}
