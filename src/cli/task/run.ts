/** Implements `tsctl run SERVICE COMMAND…`. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { OneOffTasksService } from "../../api/generated/tswarm/v1/one_off.js";
import { attempt } from "../../async/attempt.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { EMPTY_VOLUMES_FLAG } from "../../model/stacks/releases.js";
import { splitWords } from "../../model/text/split-words.js";
import { readWorkload } from "../../model/workload.js";
import type { Connection } from "../../operations/connection.js";
import { NotFoundError } from "../../operations/failure.js";
import { findService, serviceName } from "../../operations/objects.js";
import { addCheckoutFlags } from "../checkout/flags.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { alternativeToComposeFlag } from "../docker-compatibility.js";
import { CommandError, ExitCode, UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { markAnswers } from "../short-help.js";
import { addFolderFlags } from "../up/folder.js";
import type { RunTarget } from "../up/prepare-run.js";
import { addProjectFlags } from "../up/project-flags.js";
import { fullName, mayBeProject } from "../up/short-name.js";
import { type OneOffKind, runOneOff } from "./one-off.js";
import { addCommandFlags, readCommand } from "./remote-command.js";

/** Users of `docker run` name an image in place of a service. */
const FOR_IMAGES = 'to run an image, use "tsctl service create --name NAME --image IMAGE"';

const NO_COMMAND = `no command specified; use tsctl run SERVICE -- COMMAND [ARG…]; ${FOR_IMAGES}`;
const PROJECT_FLAGS = ["--file", "--project-name", "--project-directory", "--env-file", "--profile"];
/** These have no effect on a deployed service's settings. */
const FILE_FLAGS = [
  "--build",
  "--accept-checkout",
  "--accept-defaults",
  "--allow-privileges",
  "--allow-replaced-values",
  "--with-registry-auth",
  "--follow",
  "--keep",
  "--copy-once",
  "--start-empty",
  EMPTY_VOLUMES_FLAG,
];

const runInService: Action = async (invocation) => {
  const { args, terminal } = invocation;
  const flags = new FlagReader(invocation.flags);
  const given = readCommand({ ...invocation, flags: withComposeTty(invocation.flags) }, undefined);
  if (given.command[0]?.startsWith("-") && args[1] !== "--") {
    throw new UsageError(
      `${given.command[0]}: this looks like a flag, but comes after the service; put flags of tsctl before the service; if it is part of the command, put -- before it`,
    );
  }
  const entrypoint = flags.value("--entrypoint", parseEntrypoint);
  const command = [...(entrypoint ?? []), ...given.command];
  if (command.length === 0 && entrypoint) throw new UsageError(NO_COMMAND);
  // Compose's -p is --publish here, and the project's name only before the command.
  if (flags.value("--project-name", (text) => /^[\d-]+$|:/.test(text)))
    throw new UsageError(`-p: ${alternativeToComposeFlag(["run"], "--publish")}`);
  const found = await findTarget(invocation, command.length > 0);
  if (!found) return ExitCode.interrupted;
  const { name, isOfProject, ...target } = found;
  const connection = await invocation.connect();
  const request = {
    ...target,
    skipsEntrypoint: entrypoint !== undefined,
    sharesVolumes: flags.isSet("--write-volumes"),
    hasCommand: command.length > 0,
  };
  const kind: OneOffKind = {
    hold: (done) =>
      isOfProject
        ? connection.stream(OneOffTasksService.holdInProject, request, done)
        : connection.stream(OneOffTasksService.hold, request, done),
    noun: "task",
    failure: `cannot run a task of ${name}`,
  };
  return runOneOff(
    connection,
    kind,
    { ...given, command: command.length > 0 ? command : ownCommand(target) },
    terminal,
  );
};

/** @returns undefined after Ctrl-C @throws ClientError */
async function findTarget(
  invocation: Invocation,
  hasCommand: boolean,
): Promise<(RunTarget & { readonly name: string; readonly isOfProject: boolean }) | undefined> {
  const flags = new FlagReader(invocation.flags);
  const [typed = ""] = invocation.args;
  const namesProject = PROJECT_FLAGS.some((flag) => flags.has(flag));
  const directory = attempt(() => process.cwd());
  if (namesProject || (directory !== undefined && mayBeProject(directory, invocation.terminal.env))) {
    const { isInProject, prepareRun } = await import("../up/prepare-run.js");
    if (namesProject || (await isInProject(invocation, typed))) {
      const target = await prepareRun(invocation, typed);
      return target && { ...target, name: target.spec!.annotations!.name, isOfProject: true };
    }
  }
  if (!hasCommand) throw new UsageError(NO_COMMAND);
  flags.refuse(
    FILE_FLAGS,
    "this flag works only for a service of a Compose project; go to the project's folder, and name the service as the Compose file does",
  );
  const service = await findRunnable(await invocation.connect(), await fullName(invocation, typed));
  const isOfProject = hasComposeMeaning(service.spec?.annotations?.labels);
  if (!isOfProject)
    flags.refuse(
      ["--write-volumes"],
      'this flag works only for services that were deployed with "tsctl up"; to write to the volumes of this service, use "tsctl exec"',
    );
  return { serviceId: service.id, spec: undefined, resolve: 0, name: serviceName(service), isOfProject };
}

/** Returns the command of the service in the files. Where it is empty, that of the image runs. */
function ownCommand({ spec }: RunTarget): readonly string[] {
  const workload = readWorkload(spec?.task);
  if (workload.kind === "other") return [];
  return workload.kind === "process" ? workload.spec.command : workload.spec.args;
}

/** Compose has spelled --no-tty as --no-TTY. */
function withComposeTty(flags: Invocation["flags"]): Invocation["flags"] {
  return flags.TTY === false ? { ...flags, tty: false } : flags;
}

/** Defines `tsctl run` and its flags. */
export const RUN_COMMAND: CommandDefinition = {
  configure(command) {
    addCommandFlags(command)
      .option("--entrypoint <command>", 'Override the entrypoint; "" for none')
      .option("--rm", "Has no effect: the task is always removed afterwards")
      .option("--no-TTY", "The same as --no-tty");
    addProjectFlags(command)
      .option(
        "--profile <profile>",
        "Enable a profile besides those of the service, or * for all (repeatable)",
        repeated,
      )
      .option("--no-deps", "Do not start the service's dependencies, or wait for them")
      .option(
        "--write-volumes",
        "Mount the project's volumes writable even while other tasks write to them; a database's volumes are excepted",
      )
      .option("--build", "Build the service first, instead of using its deployed image")
      .option("--no-build", "Do not build, even if the service has no image yet")
      .option(
        "--allow-privileges",
        "Allow the services of an existing stack to gain the keys privileged, devices or gpus, or a less strict security_opt",
      )
      .option("--with-registry-auth", "Send registry credentials to the nodes")
      .option("-q, --quiet", "Suppress progress output");
    addFolderFlags(command);
    addCheckoutFlags(command);
    markAnswers(command, "--allow-privileges");
  },
  helpText: `
The task has the service's image, variables, secrets, configs and networks, and COMMAND is passed to its entrypoint. It gets no traffic, and is removed when the command or tsctl ends. Outside of a Compose project, named volumes are read-only. In a project, COMMAND can write wherever the service can, except to the volumes of a running database server. Flags must come before SERVICE.

The exit status is that of the command: 126 if it cannot be executed, 127 if it is not found, 128+N if signal N killed it.

Examples:
  tsctl run --rm web setup
  tsctl run shop_web -- bin/rails console
  tsctl run -e DRY_RUN=1 shop_web -- ./manage.py send_invoices
  tsctl run --entrypoint "" shop_web -- sh`,
  run: runInService,
};

async function findRunnable(connection: Connection, name: string): Promise<Service> {
  try {
    return await findService(connection, name);
  } catch (error) {
    if (!(error instanceof NotFoundError)) throw error;
    throw new CommandError(`${error.message}; ${FOR_IMAGES}`);
  }
}

function parseEntrypoint(text: string, flag: string): readonly string[] {
  const words = splitWords(text);
  if (!words) throw new UsageError(`${flag}: the command has an unterminated quote or a trailing backslash`);
  return words;
}
