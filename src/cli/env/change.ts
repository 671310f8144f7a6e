/** Implements `tsctl env set`, `env import` and `env rm`. */

import { join, relative, resolve } from "node:path";
import { ChangeVariablesRequest, ProjectVariablesService } from "../../api/generated/tswarm/v1/project_variables.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import { counted } from "../../model/text/format.js";
import { tsctl } from "../../model/text/shell-quote.js";
import { unlessStatus } from "../../operations/connection.js";
import { listServices } from "../../operations/objects.js";
import { Status } from "../../operations/rpc-status.js";
import { outdatedInFile } from "../../stacks/checkout/observe-values.js";
import { openCheckout } from "../../stacks/project/checkout.js";
import { outdatedReason, refuse } from "../checkout/refusal.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { printChanged } from "../render/list.js";
import { markAnswers } from "../short-help.js";
import { searchProject } from "../up/project-flags.js";
import { addProjectFlag, projectArguments, projectName } from "./project.js";
import { givenValues, importedValues } from "./values.js";

export const ENV_SET_COMMAND: CommandDefinition = {
  configure(command) {
    addProjectFlag(command).option("--from-file <path>", "Read the value of one variable from a file");
  },
  helpText: `
Examples:
  tsctl env set LOG_LEVEL=debug WORKERS=4
  openssl rand -hex 24 | tsctl env set DB_PASSWORD
  tsctl env set -p staging TLS_KEY --from-file key.pem`,
  async run(invocation) {
    const project = await projectName(invocation);
    await change(invocation, { project, values: await givenValues(invocation) }, "stored");
  },
};

export const ENV_IMPORT_COMMAND: CommandDefinition = {
  configure(command) {
    addProjectFlag(command)
      .option("--replace", "Also replace stored values that differ from the file's")
      .option("--allow-replaced-values", "Store your older values, even if another checkout has stored newer ones");
    markAnswers(command, "--allow-replaced-values");
  },
  async run(invocation) {
    const project = await projectName(invocation);
    const { projectDirectory = resolve() } = (await searchProject(invocation)) ?? {};
    const path = invocation.args[0] ?? relative(".", join(projectDirectory, ".env"));
    const values = await importedValues(invocation, path);
    if (invocation.flags.allowReplacedValues !== true) {
      const checkout = openCheckout(projectDirectory, invocation.terminal.env);
      const outdated = await outdatedInFile(await invocation.connect(), checkout, { project, path, values });
      if (outdated.length > 0) refuse(invocation.terminal, [outdatedReason(outdated, ".")]);
    }
    await change(invocation, { project, values, onlyAdds: invocation.flags.replace !== true }, "stored");
  },
};

export const ENV_RM_COMMAND: CommandDefinition = {
  configure: addProjectFlag,
  async run(invocation) {
    const project = await projectName(invocation);
    await change(invocation, { project, removedNames: [...new Set(invocation.args)] }, "removed");
  },
};

async function change(
  invocation: Invocation,
  wanted: Partial<ChangeVariablesRequest> & { readonly project: string },
  verb: "stored" | "removed",
): Promise<void> {
  const { project } = wanted;
  const connection = await invocation.connect();
  const services = await listServices(connection, { labels: { [STACK_LABEL]: project } });
  const call = connection.call(ProjectVariablesService.changeVariables, ChangeVariablesRequest.fromPartial(wanted));
  const answer = await unlessStatus(Status.UNIMPLEMENTED, call);
  if (!answer) {
    throw new CommandError(
      "storing a project's variables is not possible while one of Docker's managers is the leader; run \"tsctl migrate host\" on all managers first",
    );
  }
  const { changedNames } = answer;
  printChanged(
    invocation,
    changedNames.map((name) => ({ id: name, name })),
    "name",
  );
  const up = tsctl("up", ...projectArguments(invocation, project));
  const lines =
    changedNames.length === 0
      ? [`Nothing has changed: project ${project} has these values already.`]
      : [
          `${counted(changedNames.length, "variable")} of project ${project} ${verb}.`,
          `${services.length > 0 ? "No task was replaced" : "The project is not deployed"}. The change takes effect with the next "${up}".`,
        ];
  invocation.terminal.writeError(lines.map((line) => `${line}\n`).join(""));
}
