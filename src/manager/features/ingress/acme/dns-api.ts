/** What the providers of DNS have in common: the calls of their APIs, and their errors. */
import type { HttpAnswer } from "../../../../http/exchange.js";
import type { LookUp } from "../../../../http/look-up.js";
import { agentFor, type HttpRequest, httpRequest, NoAnswerError } from "../../../../http/timed-request.js";
import { oneLine } from "../../../../log/one-line.js";

export interface Txt {
  /** Without a final dot. */
  readonly name: string;
  readonly value: string;
}

export interface DnsApi {
  /** Without a final slash. */
  readonly endpoint: string;
  /** The content of the secret; empty without one. */
  readonly credential: string;
  readonly lookUp: LookUp;
  readonly signal: AbortSignal;
}

/** Both methods leave the other values of the name alone. They throw DnsError, or the signal's reason. */
export interface DnsProvider {
  /** Empty when the settings have to name one. */
  readonly endpoint: string;
  readonly needsSecret: boolean;
  /** @returns what the secret has to hold, if this is not that */
  wrongCredential(credential: string): string | undefined;
  add(api: DnsApi, txt: Txt): Promise<void>;
  remove(api: DnsApi, txt: Txt): Promise<void>;
}

export class DnsError extends Error {
  override readonly name = "DnsError";
  constructor(
    message: string,
    readonly remedy: string,
  ) {
    super(message);
  }
}

export interface DnsCall {
  readonly method: NonNullable<HttpRequest["method"]>;
  readonly path: string;
  readonly authorization: string;
  readonly body?: object | undefined;
}

const LIMITS = { timeoutMs: 30_000, maxBytes: 128 * 1024 };
const MAX_DETAIL_LENGTH = 200;

/** It follows no redirect, so the credential goes nowhere else. @throws DnsError when there is no answer */
export async function callApi(api: DnsApi, { method, path, authorization, body }: DnsCall): Promise<HttpAnswer> {
  const url = new URL(api.endpoint + path);
  const headers = { ...(authorization && { authorization }), ...(body && { "content-type": "application/json" }) };
  const agent = url.protocol === "https:" ? agentFor("") : undefined;
  try {
    const request = { ...LIMITS, url, method, headers, lookUp: api.lookUp, signal: api.signal };
    return await httpRequest({ ...request, ...(agent && { agent }), ...(body && { body: JSON.stringify(body) }) });
  } catch (error) {
    if (!(error instanceof NoAnswerError)) throw error;
    const remedy = /CERT|SIGNATURE/.test(error.code)
      ? "give the DNS provider a certificate that the managers' hosts trust"
      : "allow every manager to connect to the DNS provider";
    throw new DnsError(`the DNS provider at ${url.host} cannot be reached: ${error.message}`, remedy);
  } finally {
    agent?.destroy();
  }
}

/** Describes a refusal without the credential and the endpoint's path, which a server may repeat: everybody who may read the status sees the text. */
export function refusalText({ credential, endpoint }: DnsApi, status: number, detail: string): string {
  const path = new URL(endpoint).pathname.slice(1);
  const forms = [Buffer.from(credential).toString("base64"), credential.replace(/^[^:]*:/, ""), path].filter(Boolean);
  const text = oneLine(
    forms.reduce((rest, form) => rest.replaceAll(form, "***"), detail),
    MAX_DETAIL_LENGTH,
  );
  return `HTTP status ${status}${text && `: ${text}`}`;
}
