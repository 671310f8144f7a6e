import { RpcError, UnreachableError } from "../../operations/connection.js";
import { ClientError, NotFoundError } from "../../operations/failure.js";
import { Status } from "../../operations/rpc-status.js";
import { OutdatedPlanError } from "../actions/prepared-action.js";

/** Refuses a request with an HTTP status, and one line for the user. */
export class HttpError extends ClientError {
  override readonly name = "HttpError";
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}

const RPC_STATUSES: Readonly<Record<number, number>> = {
  [Status.NOT_FOUND]: 404,
  [Status.PERMISSION_DENIED]: 403,
  [Status.UNAVAILABLE]: 503,
};

/** What the page is told about a defect. The error itself may contain anything, so only the log gets it. */
export const INTERNAL_ERROR = "internal error; see the log of the dashboard's server";

export function statusOf(error: ClientError): number {
  if (error instanceof HttpError) return error.status;
  if (error instanceof OutdatedPlanError) return 409;
  if (error instanceof UnreachableError) return 503;
  if (error instanceof NotFoundError) return 404;
  return (error instanceof RpcError ? RPC_STATUSES[error.code] : undefined) ?? 400;
}
