import { loadStack } from "../../stacks/compose/load.js";
import type { Stack } from "../../stacks/stack.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { CommandError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";
import { addWaitFlags } from "../service/progress/wait.js";
import { addDeploymentFlags, beginDeployment, deployLoaded } from "../stack/deploy.js";
import { showDifferences } from "../stack/diff.js";
import { readOrRefuse } from "../stack/files.js";
import { addFolderFlags, withProjectFolder } from "./folder.js";
import { addProjectFlags, readProject } from "./project-flags.js";

/** Implements `tsctl up`. */
const up: Action = async (given) => {
  const flags = new FlagReader(given.flags);
  const project = await readProject(given);
  const run = await beginDeployment(given, project.projectDirectory);
  const { invocation } = run;
  printWarnings(invocation.terminal, project.warnings);
  const loaded = readOrRefuse(() => loadStack({ ...project, readsBuilds: !flags.has("--no-build") }));
  const connection = await invocation.connect();

  // Each stage returns the stack with its own changes and obstacles, and changes nothing in the cluster.
  const folder = await withProjectFolder(loaded, { invocation, connection, directory: project.projectDirectory });
  const stack: Stack = folder.stack;

  if (stack.obstacles?.length) throw new CommandError(`nothing was changed: ${stack.obstacles.join("; ")}`);
  folder.show();
  if (flags.isSet("--dry-run")) return showDifferences(invocation, connection, stack);
  return deployLoaded(run, connection, stack, {
    builds: stack.services.some(({ build }) => build),
    beforeChanges: folder.remember,
  });
};

/** Defines `tsctl up` and its flags. */
export const UP_COMMAND: CommandDefinition = {
  configure(command) {
    addProjectFlags(command)
      .option("--profile <profile>", "Enable a profile, or * for all (repeatable)", repeated)
      .option("--dry-run", "Show the plan; build and change nothing")
      .option("--no-build", "Use the images that were built before");
    addFolderFlags(command);
    addDeploymentFlags(command);
    addWaitFlags(command);
  },
  run: up,
};
