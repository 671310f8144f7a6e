/** Implements `tsctl docker-context`, which has the docker command speak to tswarm on this node. */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError } from "../failure.js";
import type { Action } from "../invocation.js";
import { dockerSocket } from "../settings.js";

const dockerContext: Action = async ({ args: [name], settings, terminal }) => {
  const path = dockerSocket(settings.socket);
  if (!existsSync(path)) {
    throw new CommandError(`cannot connect to ${path}: tswarmd is not running, or was started with --no-docker-api`);
  }
  const host = `unix://${path}`;
  if (name === undefined) {
    terminal.write(`export DOCKER_HOST=${host}\n`);
    return;
  }
  const command = ["context", "create", name, "--description", "tswarm on this node", "--docker", `host=${host}`];
  try {
    execFileSync("docker", command, { env: terminal.env, encoding: "utf8", stdio: "pipe" });
  } catch (error) {
    const { code, stderr, message } = error as NodeJS.ErrnoException & { readonly stderr?: string };
    if (code === "ENOENT")
      throw new CommandError("docker command not found: install the Docker CLI to create a context");
    throw new CommandError((stderr || message).trim());
  }
  terminal.write(`${name}\n`);
  terminal.writeError(`Run "docker context use ${name}" to make it the current context.\n`);
};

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
