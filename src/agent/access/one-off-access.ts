/** Implements tswarm.v1.OneOffAccess on the node that runs the task. */
import { OneOffAccessService } from "../../api/generated/tswarm/v1/one_off.js";
import { pause } from "../../async/timeout.js";
import { failedPrecondition, notFound } from "../../rpc/status-error.js";
import { type CallHandler, streamHandler } from "../calls/call-handler.js";
import { type ExecSession, type ExecSpec, type TaskController, TaskError } from "../runtime/contract.js";
import { serveExec } from "./exec-call.js";

/** The call may arrive before the task's assignment, which takes another way. */
const ASSIGNMENT_TIMEOUT_MS = 20_000;
const POLL_MS = 20;

/** @param find returns the controller of a task of this node; undefined when there is none */
export function oneOffAccess(find: (taskId: string) => TaskController | undefined): CallHandler {
  async function attach(taskId: string, spec: ExecSpec, gone: AbortSignal): Promise<ExecSession> {
    const deadline = performance.now() + ASSIGNMENT_TIMEOUT_MS;
    while (!find(taskId) && !gone.aborted && performance.now() < deadline) await pause(POLL_MS, gone);
    const controller = find(taskId);
    if (!controller?.attach)
      throw notFound(
        `the command was not started, because the node did not receive the one-off task ${taskId} from the managers in time; try again`,
      );
    return controller.attach(spec, gone).catch((error: unknown) => {
      throw error instanceof TaskError ? failedPrecondition(error.message) : error;
    });
  }
  return streamHandler(OneOffAccessService.attach, (stream) =>
    serveExec(stream, (taskId) => ({ exec: (spec) => attach(taskId, spec, stream.over) })),
  );
}
