import { writeNewService } from "../../operations/image/service-writes.js";
import { checkAlgorithmSupport } from "../cluster/load-balancer.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError } from "../failure.js";
import type { Action } from "../invocation.js";
import { printChanged } from "../render/list.js";
import { findForDraft } from "./find-references.js";
import { resolveFor, warnOfImages } from "./image-warnings.js";
import { withCommandAdvice, withRuntimeFlag } from "./misplaced-image.js";
import { warnOfPorts } from "./port-warnings.js";
import { addWaitFlags, readWaitFlags, waitForService } from "./progress/wait.js";
import { addCreateFlags, completeDraft, draftService } from "./spec/create.js";
import { warnOfVolumes } from "./volume-warnings.js";

/** Implements `tsctl service create`. */
export const createService: Action = async (invocation) => {
  const waiting = readWaitFlags(invocation.flags);
  const draft = draftService(withRuntimeFlag(invocation), invocation.args, invocation.terminal.env);
  const advise = (error: unknown): never => {
    throw withCommandAdvice(error, invocation);
  };
  const connection = await invocation.connect();
  const found = await findForDraft(invocation, connection, draft);
  const spec = completeDraft(draft, found);
  await checkAlgorithmSupport(connection, spec);
  const said = await warnOfVolumes(invocation, connection, { current: undefined, spec });
  const { service, report } = await writeNewService(connection, spec, { resolve: resolveFor(draft.image) }).catch(
    advise,
  );
  warnOfImages(invocation, report, found.image);
  if (service === undefined)
    throw new CommandError("the manager created the service but returned no ID; this is a bug, please report it");
  const name = spec.annotations?.name ?? "";
  printChanged(invocation, [{ id: service.id, name }], "id");
  await warnOfPorts(invocation, connection, spec, undefined, said);
  const awaited = { id: service.id, name, needsAllReplicas: true };
  if (waiting.detach) return undefined;
  return waitForService(invocation, connection, awaited, waiting).catch(advise);
};

/** Defines `tsctl service create` and its flags. */
export const SERVICE_CREATE_COMMAND: CommandDefinition = {
  configure(command) {
    command.passThroughOptions();
    addCreateFlags(command);
    addWaitFlags(command);
  },
  helpText: `
Examples:
  tsctl service create --name web --replicas 3 --network shop -p 8080:80 --image nginx:1.27
  tsctl service create --name cache --network shop,alias=store redis:7 --save ""
  tsctl service create --name agent --mode global --limit-memory 64M -- /usr/bin/my-agent --verbose
  tsctl service create --name report --mode replicated-job --replicas 10 --max-concurrent 2 -- node report.js
  tsctl service create --name nightly --mode replicated-job --schedule '0 3 * * *' -- node report.js`,
  run: createService,
};
