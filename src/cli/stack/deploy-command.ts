/** Implements `tsctl stack deploy STACK`. */
import type { CommandDefinition } from "../command-maker.js";
import type { Action } from "../invocation.js";
import { addWaitFlags } from "../service/progress/wait.js";
import { planRelease, WATCH_MS } from "../up/release.js";
import { addDeploymentFlags, beginDeployment, deployLoaded } from "./deploy.js";
import { addStackFileFlags, addStackImageFlags, readStack, withCheckedCheckout } from "./load.js";
import { PlanBasis, withCurrentBasis } from "./plan-basis.js";

const deployStack: Action = async (given) => {
  const run = await beginDeployment(given);
  const loaded = await readStack(run.invocation);
  const connection = await given.connect();
  return withCurrentBasis(given, async () => {
    const basis = await PlanBasis.read(connection, loaded.name);
    const { stack, checkout } = await withCheckedCheckout(given, connection, loaded, basis.record.checkout, "deploy");
    const { command, adjust } = await planRelease(run, connection, stack);
    return deployLoaded(command, connection, stack, { builds: given.flags.build === true, basis, checkout, adjust });
  });
};

/** Defines `tsctl stack deploy` and its flags. */
export const STACK_DEPLOY_COMMAND: CommandDefinition = {
  configure(command) {
    addStackFileFlags(command);
    addStackImageFlags(command, "deploy");
    command
      .option(
        "--build",
        "Build each service that has a build: section, using your Docker, and push the images to the cluster",
      )
      .option("--prune", "Remove services, networks, secrets and configs that are no longer in the files")
      .option("--no-wait-order", "Ignore depends_on and start all services at once, as docker does");
    addDeploymentFlags(command);
    addWaitFlags(command, undefined, `${WATCH_MS / 1000}s`);
  },
  helpText: `
Examples:
  tsctl stack deploy -c compose.yaml shop
  tsctl stack deploy --build -c compose.yaml -m "new checkout" shop
  tsctl stack deploy --build --images-only -c compose.yaml shop
  tsctl stack deploy -c compose.yaml -c production.yaml --prune shop
  tsctl stack diff -c compose.yaml shop

For a project that runs with "docker compose up", use "tsctl up".`,
  run: deployStack,
};
