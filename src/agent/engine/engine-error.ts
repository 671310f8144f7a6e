/** The errors of requests that a Docker Engine did not fulfil. */

import { type InstalledEngines, installedEngines } from "../../host/installed-engines.js";
import { unsupportedText } from "../../model/nodes/unsupported-engines.js";
import type { KnownReason } from "../../model/status/failure-reasons.js";
import { PHRASE } from "../../model/status/sentences.js";

/** The status of a request that the engine did not answer. */
export const NO_ANSWER = 0;

export class EngineError extends Error {
  override readonly name = "EngineError";
  constructor(
    message: string,
    /** The HTTP status; {@link NO_ANSWER} when there was no answer. */
    readonly status: number,
    /** True for a request that only reads: its failure says nothing about the object that it asked for. */
    readonly isQuestion = false,
    /** Why a task fails that this error ends. */
    readonly known?: KnownReason,
  ) {
    super(message);
  }

  /** Whether the same request may succeed later, because the engine is unavailable, starting, stopping or in trouble. */
  get isTemporary(): boolean {
    return this.status === NO_ANSWER || this.status === 503 || (this.isQuestion && this.status >= 500);
  }
}

export function isStatus(error: unknown, ...statuses: readonly number[]): boolean {
  return error instanceof EngineError && statuses.includes(error.status);
}

/** Handles the failure of a request. @returns undefined if the engine does not have the object @throws any other error */
export function ignoreGone(error: unknown): undefined {
  if (!isStatus(error, 404)) throw error;
}

/** No engine has ever answered at the socket. This need not be a fault: a node that runs only processes needs no engine. */
export class EngineAbsentError extends EngineError {
  constructor(socketPath: string, { hasDockerd, other }: InstalledEngines = installedEngines()) {
    const remedy = hasDockerd
      ? 'run "systemctl start docker" on the node, or start tswarmd with the engine\'s socket in --engine-socket'
      : 'install docker.io, then run "tswarmd engine-setup"';
    super(`there is no Docker Engine at ${socketPath}; ${other ? unsupportedText(other) : remedy}`, NO_ANSWER);
  }
}

/** The engine has accepted a request, and has not answered it in time. */
export class EngineTimeoutError extends EngineError {
  constructor(timeoutMs: number) {
    super(`the Docker Engine ${PHRASE.engineHangs} for ${timeoutMs / 1000} seconds`, NO_ANSWER);
  }
}
