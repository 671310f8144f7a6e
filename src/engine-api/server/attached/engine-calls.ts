/** Passes a client's request about a container on to the engine, with the OCI runtime's errors in their own words. */
import { jsonText } from "../../json.js";
import { ApiError } from "../../route.js";
import type { EngineProxy, EngineResponse } from "../engine-proxy.js";
import type { ServerCall } from "../server-call.js";

/** The timeout is generous: a container may be created and started slowly, and a requested address may be quarantined for a minute. */
const TIMEOUT_MS = 600_000;
const UNKNOWN_RUNTIME = /(unknown|invalid).*runtime.*tswarm/i;
/** The engine appends the OCI runtime's error to its own message. */
const REASON = /: tswarm: (.+?)(?:: unknown)?$/s;

/** Sends the request, with another body if one is given. */
export async function passOn(engine: EngineProxy, call: ServerCall, changed?: object): Promise<EngineResponse> {
  const { method, url } = call;
  const body = changed ? jsonText(changed) : await call.text();
  return engine.request({ method, url, ...(body && { body }), timeoutMs: TIMEOUT_MS });
}

export function lacksRuntime(response: EngineResponse): boolean {
  return response.status >= 400 && UNKNOWN_RUNTIME.test(messageOf(response));
}

/** Returns a response that is no error. @throws ApiError with the reason alone, when the OCI runtime has given one */
export function replyOf(response: EngineResponse): Pick<EngineResponse, "status" | "body"> {
  const { status, body } = response;
  if (status < 400) return { status, body };
  if (lacksRuntime(response)) {
    throw new ApiError(
      status,
      'the runtime tswarm is not registered with the Docker Engine; to register it, run "tswarmd engine-setup"',
    );
  }
  throw new ApiError(status, REASON.exec(messageOf(response))?.[1] ?? messageOf(response));
}

function messageOf({ status, body }: EngineResponse): string {
  return (body as { readonly message?: string } | undefined)?.message || `the Docker Engine returned status ${status}`;
}
