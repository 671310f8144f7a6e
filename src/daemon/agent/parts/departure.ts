/** Answers `tsctl node retire` by running `tsctl leave` on this host. */
import { execFile } from "node:child_process";
import { type CallHandler, unaryHandler } from "../../../agent/calls/call-handler.js";
import { NodeDepartureService } from "../../../api/generated/tswarm/v1/departure.js";
import { abortable } from "../../../async/timeout.js";
import { bundlePath } from "../../../host/installation.js";
import { failedPrecondition } from "../../../rpc/status-error.js";
import type { Part, PartContext } from "../part.js";

const TIMEOUT_MS = 120_000;

export function departure({ options }: PartContext): Part {
  return { handlers: [departureAccess(options.controlSocket)] };
}

function departureAccess(controlSocket: string | undefined): CallHandler {
  let leaving: Promise<void> | undefined;
  return unaryHandler(NodeDepartureService.leave, async ({ checkOnly }, over) => {
    if (checkOnly) return {};
    leaving ??= leave(controlSocket).finally(() => {
      leaving = undefined;
    });
    // Leaving ends this call and waits for its handler, so the handler must not wait for the leaving in turn.
    await abortable(leaving, over);
    return {};
  });
}

function leave(socket: string | undefined): Promise<void> {
  const words = [bundlePath("tsctl"), ...(socket ? [`--socket=${socket}`] : []), "leave"];
  return new Promise((resolve, reject) => {
    execFile(process.execPath, words, { env: {}, timeout: TIMEOUT_MS }, (error, _, stderr) => {
      if (error) reject(failedPrecondition(stderr.split("\n")[0] || error.message));
      else resolve();
    });
  });
}
