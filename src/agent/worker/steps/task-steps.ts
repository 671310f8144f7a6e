/** The steps of a task's life, in their order. This is the only file that knows all of them. */
import { toolboxTargetId } from "../../../model/labels/task-label.js";
import type { TaskSandbox } from "../../runtime/contract.js";
import { type TaskSteps, when } from "../life-step.js";
import type { ManagedTask } from "../managed-task.js";
import { TaskChecks } from "../task-checks.js";
import type { TaskDependencies } from "../task-dependencies.js";
import { CheckSteps } from "./check-steps.js";
import { FreezeSteps } from "./freeze-steps.js";
import { HookSteps } from "./hook-steps.js";
import { NetworkSteps } from "./network-steps.js";
import { RuntimeSteps } from "./runtime-steps.js";
import { SidecarSteps } from "./sidecar-steps.js";

/** The runtime puts a toolbox into the network of its target, whether or not that is healthy. */
const noSandbox = async (): Promise<TaskSandbox> => ({ namespacePath: "", hostname: "", resolvConf: "", hosts: "" });

export function taskSteps(task: ManagedTask, dependencies: TaskDependencies): TaskSteps {
  const watch = new TaskChecks(dependencies, () => task.current, task.amend.bind(task));
  const checks = new CheckSteps(task, dependencies, watch);
  const sidecars = new SidecarSteps(task, dependencies, watch.notYet);
  // A primary hands over while it can be reached. A task that may have a replacement already must not wait.
  const hooks = new HookSteps(task, dependencies, () => task.mayBeReplaced || sidecars.isOrphaned);
  const borrow = sidecars.isSidecar ? sidecars.borrowSandbox : undefined;
  const network = new NetworkSteps(task, watch.serve.bind(watch), toolboxTargetId(task.current) ? noSandbox : borrow);
  const runtime = new RuntimeSteps(task, dependencies, network.connect);
  const freezes = new FreezeSteps(task, dependencies.freezes);
  return {
    prepare: [runtime.prepare],
    start: [
      runtime.awaitAssignment,
      runtime.prepareAgain,
      sidecars.awaitOwner,
      freezes.beforeStart,
      when(() => !watch.isWatched, runtime.launch),
      hooks.postStart,
      checks.awaitHealthy(network.serveEarly),
      network.serve,
    ],
    wait: [network.adopt, runtime.reportMissingFiles, hooks.answerRequest, checks.awaitExit],
    shutdown: [
      freezes.beforeStop,
      checks.beginStop,
      sidecars.watchEnd,
      hooks.preStop,
      network.drain,
      checks.end,
      sidecars.stop,
      runtime.shutdown,
      network.release,
    ],
    parts: [sidecars, hooks, checks, freezes],
  };
}
