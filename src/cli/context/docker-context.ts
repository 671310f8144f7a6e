/** Implements `tsctl docker-context`, which has the docker command speak to tswarm on this node, or over SSH on a manager. */

import { spawnSync } from "node:child_process";
import { accessSync, constants, existsSync } from "node:fs";
import { ownName } from "../../client/local-user.js";
import { formatSocketAddress, type SshSocket, sshAddress } from "../../client/socket-address.js";
import { lastLine } from "../../client/ssh/failure.js";
import { sshUrl } from "../../client/ssh/host.js";
import { socketGroup } from "../../host/socket-group.js";
import { DEFAULT_CONTROL_SOCKET, localSockets } from "../../model/nodes/local-sockets.js";
import { quote } from "../../model/text/shell-quote.js";
import { listNodes } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, DetailedError } from "../failure.js";
import type { Action, Invocation } from "../invocation.js";
import { LIST_WORDS } from "../list-words.js";
import { printWarnings } from "../render/warnings.js";
import { dockerSocket } from "../settings.js";

/** What docker prints when it cannot use a socket over SSH, and what helps. */
const REMEDIES: readonly (readonly [RegExp, string])[] = [
  [/extra path after the host/, "the Docker CLI on this machine is too old; install version 24 or later"],
  [/status 127/, "the host has no docker command; install the Docker CLI on the host"],
  [
    /malformed HTTP/,
    "the user's login shell on the host prints text, which Docker cannot skip; remove that output from the shell's startup files",
  ],
  [
    /connect: permission denied|Cannot connect to the Docker daemon/,
    "the SSH user cannot open tswarm's Docker API socket, and the Docker CLI does not use sudo; add the user to the group tswarm-manager; check that tswarmd runs without --no-docker-api",
  ],
];

const dockerContext: Action = async (invocation) => {
  const { args, settings, terminal } = invocation;
  const [name] = args;
  const { socket, contextError } = settings;
  if (contextError) throw contextError;
  const host = socket.kind === "ssh" ? await remoteHost(invocation, socket.hosts) : localHost(invocation);
  if (name === undefined) {
    terminal.write(`export DOCKER_HOST=${/^[\w@:/.-]+$/.test(host) ? host : `'${host.replaceAll("'", `'\\''`)}'`}\n`);
    return;
  }
  const description = socket.kind === "ssh" ? "tswarm over SSH" : "tswarm on this node";
  const failure = docker(
    invocation,
    "context",
    "create",
    name,
    "--description",
    description,
    "--docker",
    `host=${host}`,
  );
  if (failure === undefined)
    throw new CommandError("docker command not found; install the Docker CLI to create a context");
  if (failure !== "") throw new CommandError(failure);
  terminal.write(`${name}\n`);
  terminal.writeError(`Run "docker context use ${name}" to make it the current context.\n`);
  if (!LIST_WORDS.includes(name)) return;
  printWarnings(terminal, [
    `a context named "${name}" was created; if you meant to list the contexts, run "docker context ls"`,
  ]);
};

function localHost({ settings }: Invocation): string {
  const path = dockerSocket(settings.socket);
  if (!existsSync(path)) {
    throw new CommandError(
      `cannot connect to ${path}; this is the socket on which tswarmd serves the Docker API, and it does not exist; either tswarmd is not running, or it was started with --no-docker-api`,
    );
  }
  try {
    accessSync(path, constants.W_OK);
  } catch {
    // With such a context, every docker command of this user would fail.
    const group = socketGroup(path)?.name;
    const remedy = group
      ? `as root, run "usermod --append --groups ${group} ${quote(ownName())}", then log in again`
      : "run this as root";
    throw new CommandError(`permission denied for ${path}; ${remedy}`);
  }
  return `unix://${path}`;
}

/** Docker knows one host for each context, so it gets the manager that answers now. */
async function remoteHost(invocation: Invocation, managers: readonly SshSocket[]): Promise<string> {
  const connection = await invocation.connect();
  await listNodes(connection);
  const manager = managers.find((one) => formatSocketAddress(sshAddress([one])) === connection.address)!;
  const host = sshUrl(manager) + localSockets(manager.path ?? DEFAULT_CONTROL_SOCKET).docker;
  const failure = docker(invocation, "--host", host, "node", "ls");
  if (!failure) return host;
  if (manager.identityFiles && /Permission denied \(|Too many authentication failures/.test(failure))
    throw lacksKey(manager, manager.identityFiles);
  const remedy = REMEDIES.find(([pattern]) => pattern.test(failure))?.[1];
  throw new CommandError(`docker cannot use ${host}; ${remedy ?? lastLine(failure)}`);
}

/** Docker's contexts have no setting for a key, so its ssh finds one only in the agent or in ssh's configuration. */
function lacksKey({ host }: SshSocket, files: readonly string[]): DetailedError {
  return new DetailedError(
    `the docker command cannot log in to the host ${host} over SSH`,
    [
      "The context of tsctl names an SSH key file, but a Docker context has no setting for a key file.",
      "Add these lines to ~/.ssh/config, then run this command again:",
      `  Host ${host}`,
      ...files.map((file) => `    IdentityFile "${file}"`),
    ],
    [["Or load the key into your running ssh-agent", `ssh-add ${files.map(quote).join(" ")}`]],
  );
}

/** @returns the error; "" after a success, and undefined when docker is not installed */
function docker({ terminal, settings }: Invocation, ...args: readonly string[]): string | undefined {
  const options = { env: terminal.env, encoding: "utf8", timeout: settings.longTimeoutMs } as const;
  const { status, stderr, error } = spawnSync("docker", args, options);
  if ((error as NodeJS.ErrnoException | undefined)?.code === "ENOENT") return undefined;
  return status === 0 ? "" : stderr?.trim() || error?.message || "docker failed";
}

/** Defines `tsctl docker-context`. */
export const DOCKER_CONTEXT_COMMAND: CommandDefinition = {
  configure(command) {
    command.addHelpText(
      "after",
      `
Examples:
  tsctl docker-context swarm && docker context use swarm
  eval "$(tsctl docker-context)"`,
    );
  },
  run: dockerContext,
};
