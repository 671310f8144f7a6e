/** The network as the worker uses it. Attachments get no sandboxes of their own: their container has one for all of them. */
import type { TaskSandbox } from "../runtime/contract.js";
import type { TaskNetwork } from "../worker/sandbox-lifecycle.js";
import { containerOfAttachment } from "./attached-container.js";

const NO_SANDBOX: TaskSandbox = { namespacePath: "", hostname: "", resolvConf: "", hosts: "" };

export function withoutAttachments(network: TaskNetwork & Required<Pick<TaskNetwork, "portStatus">>): TaskNetwork {
  return {
    connect: async (task, ...rest) =>
      containerOfAttachment(task) === undefined ? network.connect(task, ...rest) : NO_SANDBOX,
    // These do nothing without a sandbox, and an earlier version may have made one.
    setAllowLists: async (task) => network.setAllowLists?.(task),
    setLanAddresses: async (taskId, addresses) => network.setLanAddresses?.(taskId, addresses),
    activate: (task, options) => network.activate(task, options),
    setReadiness: (taskId, readiness) => network.setReadiness?.(taskId, readiness),
    confirmPrimary: (taskId, checkAgain) => network.confirmPrimary?.(taskId, checkAgain),
    claimPrimary: (task, answer, checkAgain) => network.claimPrimary?.(task, answer, checkAgain) ?? true,
    drain: (task, options) => network.drain(task, options),
    withdraw: (taskId) => network.withdraw(taskId),
    release: (taskId) => network.release(taskId),
    portStatus: (task) => network.portStatus(task),
    notedPorts: (task) => network.notedPorts?.(task),
  };
}
