import type { Command } from "commander";
import type { ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import type { NetworkAttachmentConfig } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { hasChosenPlatforms } from "../../../model/labels/spec-labels.js";
import { withImage } from "../../../operations/services/service-edits.js";
import { repeated } from "../../command-maker.js";
import { UsageError } from "../../failure.js";
import { FlagReader, nonEmpty } from "../../flag-reader.js";
import { GLOBAL_FLAGS } from "../../settings.js";
import { oneOf } from "../../values/amount.js";
import { parseEnv } from "../../values/pair.js";
import { parseAskedPorts, parsePortSelector } from "../../values/port.js";
import { type NetworkFlag, parseNetworkFlag } from "../../values/text.js";
import { addAllowFlags, readAllowEdit } from "./allow-lists.js";
import { addPreStartFlag, addTrafficFlags, readBehaviourLabels } from "./behaviour-labels.js";
import { addContainerFlags } from "./container.js";
import { addFileFlags, type FileFlag, readFilesToAdd, readFilesToRemove } from "./files.js";
import { addHealthFlags } from "./health.js";
import { addHttpFlags, readHttpLabels } from "./http-routes.js";
import { type ImageEdit, readImageEdit } from "./image.js";
import { addListEditFlags, readListEdits } from "./lists.js";
import { readLogDriverEdit } from "./log-driver.js";
import { addModeFlags, readModeEdit } from "./mode.js";
import { readNamedValues } from "./named-values.js";
import { addPlacementFlags, readPlacementEdit } from "./placement.js";
import { addPolicyFlags, addResourceFlags, readResourceEdit, readRestartEdit, readUpdateEdit } from "./policy.js";
import { editPorts } from "./publish.js";
import { NO_REFERENCES, type ResolvedReferences } from "./references.js";
import { addRightsFlags } from "./rights.js";
import { addCommandFlags, editRuntime, type RuntimeEdit, readArguments, readRuntimeFlags } from "./runtime.js";
import { addScheduleFlags, readScheduleLabels } from "./schedule.js";

/** A change of a service, checked as far as possible without the service. */
export interface ServiceUpdate {
  /** The networks that the flags name, which are looked up before the change is applied. */
  readonly networksToAdd: readonly NetworkFlag[];
  readonly networksToRemove: readonly string[];
  readonly secretsToAdd: readonly FileFlag[];
  readonly configsToAdd: readonly FileFlag[];
  readonly image: ImageEdit;
  /**
   * Returns the changed specification.
   * @param found the objects that the names stand for
   * @throws UsageError when the change does not fit the service
   */
  apply(spec: ServiceSpec, found?: Partial<ResolvedReferences>): ServiceSpec;
}

const NOT_CHANGES: ReadonlySet<string> = new Set([
  ...GLOBAL_FLAGS.map((flag) => flag.attributeName()),
  "detach",
  "quiet",
  "verify",
  "rollback",
]);

/** Tells whether a flag or an argument asks for a change. */
export function asksForChange(values: Readonly<Record<string, unknown>>, command: readonly string[]): boolean {
  const isChange = (name: string) => !NOT_CHANGES.has(name) && values[name] !== undefined;
  return command.length > 0 || Object.keys(values).some((name) => isChange(name) && !isLeftOut(name, values[name]));
}

/**
 * Tells whether a value asks for no change: those of --no-healthcheck and --no-resolve-image are true when the flags are not given, and the second
 * flag changes nothing by itself.
 */
function isLeftOut(name: string, value: unknown): boolean {
  return name === "resolveImage" || (name === "healthcheck" && value === true);
}

/** Adds --force, which `update` and `plan` each describe in their own words. */
export function addForceFlag(command: Command, description: string): void {
  command.option("--force", description);
}

/** Adds the flags for the changes that `update` makes and `plan` predicts. */
export function addChangeFlags(command: Command): void {
  addModeFlags(command, "update");
  command
    .option("--label-add <key=value>", "Add or update a service label (repeatable)", repeated)
    .option("--label-rm <key>", "Remove a service label by its key (repeatable)", repeated);
  addScheduleFlags(command, "update");
  command
    .optionsGroup("Networks:")
    .option(
      "--publish-add <port>",
      "Add or update a published port, in the format of create's --publish (repeatable)",
      repeated,
    )
    .option(
      "--publish-rm <port>",
      "Remove a published port by its target port: 80, 80/udp or 8080:80; 127.0.0.1:8080:80 removes one address (repeatable)",
      repeated,
    )
    .option("--network-add <network>", "Attach to a network: NETWORK or NETWORK,alias=NAME (repeatable)", repeated)
    .option("--network-rm <network>", "Detach from a network (repeatable)", repeated)
    .option("--endpoint-mode <mode>", "Endpoint mode (vip, dnsrr)");
  addAllowFlags(command, "update");
  addTrafficFlags(command);
  addHttpFlags(command, "update");
  command
    .optionsGroup("Command:")
    .option("--env-add <name=value>", "Add or update an environment variable (repeatable)", repeated)
    .option("--env-rm <name>", "Remove an environment variable (repeatable)", repeated);
  addCommandFlags(command);
  addPreStartFlag(command);
  addListEditFlags(command);
  addContainerFlags(command, "update");
  addFileFlags(command, "update");
  addRightsFlags(command, "update");
  addHealthFlags(command);
  addResourceFlags(command, "update");
  addPlacementFlags(command, "update");
  addPolicyFlags(command);
}

/**
 * Reads the command line of `service update`.
 * @param command the words COMMAND ARG… after the service; empty when the command stays the same
 * @throws UsageError
 */
export function readServiceUpdate(
  values: Readonly<Record<string, unknown>>,
  command: readonly string[],
  ownEnv: Readonly<Record<string, string | undefined>>,
): ServiceUpdate {
  const flags = new FlagReader(values);
  const runtime: RuntimeEdit = {
    ...readRuntimeFlags(flags),
    lists: readListEdits(flags),
    ...(command.length > 0 ? { command: readArguments(flags, command) } : {}),
    envAdd: parseEnv(flags.texts("--env-add"), "--env-add", ownEnv),
    envRemove: flags.values("--env-rm", nonEmpty),
  };
  const endpoint = {
    mode: flags.value("--endpoint-mode", oneOf("vip", "dnsrr")),
    publish: flags.texts("--publish-add").flatMap((text) => parseAskedPorts(text, "--publish-add")),
    unpublish: flags.texts("--publish-rm").flatMap((text) => parsePortSelector(text, "--publish-rm")),
  };
  const labels = readNamedValues(flags, "--label");
  const behaviour = readBehaviourLabels(flags);
  const lists = readAllowEdit(flags);
  const routes = readHttpLabels(flags, "update");
  const schedule = readScheduleLabels(flags, "update");
  const logDriver = readLogDriverEdit(flags);
  const mode = readModeEdit(flags);
  const placement = readPlacementEdit(flags);
  const secretsToRemove = readFilesToRemove(flags, "secret");
  const configsToRemove = readFilesToRemove(flags, "config");
  const resources = readResourceEdit(flags);
  const restart = readRestartEdit(flags);
  const update = readUpdateEdit(flags, "update");
  const rollback = readUpdateEdit(flags, "rollback");
  return {
    networksToAdd: flags.values("--network-add", parseNetworkFlag),
    networksToRemove: flags.values("--network-rm", nonEmpty),
    secretsToAdd: readFilesToAdd(flags, "secret", "update"),
    configsToAdd: readFilesToAdd(flags, "config", "update"),
    image: readImageEdit(flags),
    apply(spec, given = {}) {
      const found = { ...NO_REFERENCES, ...given };
      const files = {
        secrets: { add: found.files.secrets, remove: secretsToRemove },
        configs: { add: found.files.configs, remove: configsToRemove },
      };
      const task = spec.task ?? refuseTaskless();
      const edited = {
        ...spec,
        annotations: {
          name: spec.annotations?.name ?? "",
          indices: spec.annotations?.indices ?? [],
          labels: behaviour(schedule(routes(labels(spec.annotations?.labels ?? {}, "label")))),
        },
        task: {
          ...task,
          runtime: editRuntime(task, { ...runtime, files }),
          logDriver: logDriver(task.logDriver),
          resources: resources(task.resources),
          restart: restart(task.restart),
          placement: placement(task.placement),
          networks: editNetworks(task.networks, found.attachments, found.left),
          forceUpdate: task.forceUpdate + (flags.isSet("--force") ? 1 : 0),
        },
        mode: mode(spec),
        update: update(spec.update),
        rollback: rollback(spec.rollback),
      };
      const changed = { ...lists(editPorts(edited, endpoint, "--publish-add")), task: edited.task };
      if (!found.image) return changed;
      return { ...changed, task: withImage(changed.task, found.image, hasChosenPlatforms(changed)) };
    },
  };
}

function editNetworks(
  current: readonly NetworkAttachmentConfig[],
  added: readonly NetworkAttachmentConfig[],
  removed: readonly string[],
): NetworkAttachmentConfig[] {
  for (const id of removed) {
    if (!current.some(({ target }) => target === id)) {
      throw new UsageError("--network-rm: the service is not attached to that network");
    }
  }
  const replaced = new Set(added.map(({ target }) => target));
  return [...current.filter(({ target }) => !removed.includes(target) && !replaced.has(target)), ...added];
}

function refuseTaskless(): never {
  throw new UsageError(
    "tsctl cannot update this service, because its stored definition has no task template (the part that says what to run); remove the service and create it again",
  );
}
