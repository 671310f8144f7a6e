import type { Command } from "commander";
import { type ServiceSpec, ServiceSpec as ServiceSpecCodec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { hasChosenPlatforms } from "../../../model/labels/spec-labels.js";
import { processRuntime } from "../../../model/workload.js";
import { randomName } from "../../../operations/services/random-name.js";
import { withImage } from "../../../operations/services/service-edits.js";
import { repeated } from "../../command-maker.js";
import { UsageError } from "../../failure.js";
import { FlagReader } from "../../flag-reader.js";
import { oneOf } from "../../values/amount.js";
import { readEnvFile } from "../../values/env-file.js";
import { parseEnv, parseLabels } from "../../values/pair.js";
import { parseAskedPorts } from "../../values/port.js";
import { type NetworkFlag, parseName, parseNetworkFlag } from "../../values/text.js";
import { addAllowFlags, readAllowEdit } from "./allow-lists.js";
import { addPreStartFlag, addTrafficFlags, readBehaviourLabels } from "./behaviour-labels.js";
import { addContainerFlags } from "./container.js";
import { addFileFlags, type FileFlag, readFilesToAdd } from "./files.js";
import { addHealthFlags } from "./health.js";
import { addHttpFlags, readHttpLabels } from "./http-routes.js";
import { type ImageEdit, parseImageFlag, readImageEdit } from "./image.js";
import { readLogDriverEdit } from "./log-driver.js";
import { addModeFlags, readMode } from "./mode.js";
import { addPlacementFlags, readPlacement } from "./placement.js";
import { addPolicyFlags, addResourceFlags, readResourceEdit, readRestartEdit, readUpdateEdit } from "./policy.js";
import { editPorts } from "./publish.js";
import type { ResolvedReferences } from "./references.js";
import { addRightsFlags } from "./rights.js";
import {
  addCommandFlags,
  editRuntime,
  emptyContainer,
  emptyProcess,
  type RuntimeEdit,
  readArguments,
  readRuntimeFlags,
} from "./runtime.js";
import { addScheduleFlags, readScheduleLabels } from "./schedule.js";

/** A service as requested, whose networks, secrets, configs and image are still only names. */
export interface ServiceDraft {
  readonly spec: ServiceSpec;
  /** The requested image; undefined for a process. */
  readonly image: ImageEdit | undefined;
  readonly networks: readonly NetworkFlag[];
  readonly secrets: readonly FileFlag[];
  readonly configs: readonly FileFlag[];
}

/** Chooses a random name for a service without one. @throws UsageError when --name seems to be in the wrong place */
function nameFor(args: readonly string[]): string {
  if (args.some((arg) => /^--name(?:=|$)/.test(arg)))
    throw new UsageError("--name: the flags of a service must come before the command that the service runs");
  return randomName();
}

/** Adds the flags that describe a new service, in the order of the help. */
export function addCreateFlags(command: Command): void {
  command
    .option("--name <name>", "Service name (default: random)")
    .option(
      "--runtime <runtime>",
      "Task runtime (process, container; default: process for a program after --, otherwise container)",
    );
  addModeFlags(command, "create");
  command.option("-l, --label <key=value>", "Set a service label (repeatable)", repeated);
  addScheduleFlags(command, "create");
  command
    .optionsGroup("Networks:")
    .option("--network <network>", "Attach to a network: NETWORK or NETWORK,alias=NAME (repeatable)", repeated)
    .option(
      "-p, --publish <port>",
      "Publish a port: 8080:80, 8080:80/udp, 127.0.0.1:8080:80 (only on an address, prefix or interface), or published=8080,target=80,protocol=tcp,mode=ingress|host (repeatable)",
      repeated,
    )
    .option("--endpoint-mode <mode>", "Endpoint mode (vip, dnsrr; default: vip)");
  addAllowFlags(command, "create");
  addTrafficFlags(command);
  addHttpFlags(command, "create");
  command
    .optionsGroup("Command:")
    .option(
      "-e, --env <name=value>",
      "Set an environment variable; NAME alone copies it from tsctl's environment (repeatable)",
      repeated,
    )
    .option("--env-file <path>", "Read environment variables from a file (repeatable)", repeated);
  addCommandFlags(command);
  addPreStartFlag(command);
  addContainerFlags(command, "create");
  addFileFlags(command, "create");
  addRightsFlags(command, "create");
  addHealthFlags(command);
  addResourceFlags(command, "create");
  addPlacementFlags(command, "create");
  addPolicyFlags(command);
}

/**
 * Reads the command line of `service create`.
 * @param args for a process COMMAND ARG…, for a container whose image is given by --image ARG…, and with only `--runtime container` IMAGE ARG…
 * @param ownEnv the source of values for `--env NAME` without a value
 * @throws UsageError
 */
export function draftService(
  values: Readonly<Record<string, unknown>>,
  args: readonly string[],
  ownEnv: Readonly<Record<string, string | undefined>>,
): ServiceDraft {
  const flags = new FlagReader(values);
  const { image, command } = readRuntime(flags, args);
  const name = flags.value("--name", parseName) ?? nameFor(args);
  const networks = flags.values("--network", parseNetworkFlag);
  const publish = flags.texts("--publish").flatMap((text) => parseAskedPorts(text, "--publish"));
  const mode = flags.value("--endpoint-mode", oneOf("vip", "dnsrr"));
  const routed = readHttpLabels(flags, "create")(parseLabels(flags.texts("--label"), "--label"));
  const labels = readBehaviourLabels(flags)(readScheduleLabels(flags, "create")(routed));
  const named = ServiceSpecCodec.fromPartial({ annotations: { name, labels }, task: {} });
  const spec = readAllowEdit(flags)(editPorts(named, { mode, publish, unpublish: [] }, "--publish"));
  return {
    image,
    networks,
    secrets: readFilesToAdd(flags, "secret", "create"),
    configs: readFilesToAdd(flags, "config", "create"),
    spec: {
      ...spec,
      task: {
        ...spec.task!,
        runtime: buildRuntime(image?.image, command, readEnv(flags, ownEnv), flags),
        resources: readResourceEdit(flags)(undefined),
        logDriver: readLogDriverEdit(flags)(undefined),
        placement: readPlacement(flags),
        restart: readRestartEdit(flags)(undefined),
      },
      mode: readMode(flags),
      update: readUpdateEdit(flags, "update")(undefined),
      rollback: readUpdateEdit(flags, "rollback")(undefined),
    },
  };
}

/** Returns the draft's specification with everything that was looked up for it. */
export function completeDraft({ spec }: ServiceDraft, { attachments, files, image }: ResolvedReferences): ServiceSpec {
  const { secrets, configs } = files;
  const edit = { secrets: { add: secrets, remove: [] }, configs: { add: configs, remove: [] } };
  const runtime = editRuntime(spec.task!, { envAdd: [], envRemove: [], files: edit });
  const task = { ...spec.task!, runtime, networks: attachments };
  return { ...spec, task: image ? withImage(task, image, hasChosenPlatforms(spec)) : task };
}

/** Reads the runtime. Where the arguments begin with an image, `withRuntimeFlag` has set --runtime. @throws UsageError */
function readRuntime(
  flags: FlagReader,
  args: readonly string[],
): { readonly image: ImageEdit | undefined; readonly command: readonly string[] } {
  const hasImage = flags.has("--image");
  const runtime = flags.value("--runtime", oneOf("process", "container")) ?? (hasImage ? "container" : "process");
  const [first, ...rest] = args;
  if (runtime === "container" && hasImage) return { image: readImageEdit(flags), command: readArguments(flags, args) };
  if (first === undefined) {
    throw new UsageError(
      runtime === "process"
        ? "nothing to run; specify an image, or a program of the host after --, such as -- node server.js"
        : "nothing to run; specify an image",
    );
  }
  if (first === "") throw new UsageError("nothing to run: the first argument is empty");
  if (runtime === "process") return { image: undefined, command: args };
  const image = parseImageFlag(first, "the image argument");
  return { image: { ...readImageEdit(flags), image }, command: readArguments(flags, rest) };
}

function buildRuntime(
  image: string | undefined,
  command: readonly string[],
  envAdd: readonly string[],
  flags: FlagReader,
) {
  const edit: RuntimeEdit = { ...readRuntimeFlags(flags), envAdd, envRemove: [] };
  const task = ServiceSpecCodec.fromPartial({ task: {} }).task!;
  const runtime =
    image === undefined
      ? processRuntime(emptyProcess())
      : ({ $case: "container", value: { ...emptyContainer(), image } } as const);
  return editRuntime({ ...task, runtime }, command.length > 0 ? { ...edit, command } : edit);
}

function readEnv(flags: FlagReader, ownEnv: Readonly<Record<string, string | undefined>>): string[] {
  const fromFiles = flags.texts("--env-file").flatMap((path) => readEnvFile(path, "--env-file", ownEnv));
  return parseEnv([...fromFiles, ...flags.texts("--env")], "--env", ownEnv);
}
