/** Sends HTTP requests and reads the whole answer. This module limits its size; the caller's signal limits the time. */
import { readFileSync } from "node:fs";
import { type IncomingHttpHeaders, type IncomingMessage, request as requestPlain } from "node:http";
import { request as requestTls } from "node:https";

export interface HttpRequest {
  readonly url: URL;
  /** The unix socket to connect to instead of the URL's host. */
  readonly socketPath?: string;
  readonly method?: "GET" | "POST";
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** Whether the server's certificate is verified; true when absent. */
  readonly verifiesHost?: boolean;
  readonly signal: AbortSignal;
}

export interface BufferedHttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

/** The limit on the size of an answer, which is that of the manifests that registries accept. */
const MAX_ANSWER_BYTES = 4 * 1024 * 1024;
/** The limit on redirects: enough for a registry that refers to its blob storage, and it ends a redirect loop early. */
const MAX_REDIRECTS = 5;
/** The system's root certificates, which Docker uses, too. They include those that an administrator has added. */
const SYSTEM_ROOTS = "/etc/ssl/certs/ca-certificates.crt";

/**
 * Sends a request and follows the redirects of GET requests. Credentials are not sent to another host. @throws Error when the answer is incomplete
 */
export async function send(request: HttpRequest): Promise<BufferedHttpResponse> {
  let current = request;
  for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
    const answer = await sendOnce(current);
    const { location } = answer.headers;
    if (answer.status < 300 || answer.status > 399 || location === undefined) return answer;
    const url = new URL(location, current.url);
    if (url.protocol !== "https:" && url.protocol !== current.url.protocol) {
      throw new Error(`${current.url.host} redirects to the non-TLS address ${url.origin}`);
    }
    const { authorization: _, ...others } = current.headers ?? {};
    current = { ...current, url, headers: url.host === current.url.host ? current.headers : others };
  }
  throw new Error(`${request.url.host} redirects too many times`);
}

async function sendOnce({ url, body, headers, verifiesHost, ...options }: HttpRequest): Promise<BufferedHttpResponse> {
  const answer = await new Promise<IncomingMessage>((resolve, reject) => {
    const all = { ...options, headers: { "user-agent": "tswarm", ...headers } };
    const isPlain = url.protocol === "http:";
    const request = isPlain
      ? requestPlain(url, all, resolve)
      : requestTls(url, { ...all, ca: systemRoots(), rejectUnauthorized: verifiesHost !== false }, resolve);
    request.on("error", reject).end(body);
  });
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of answer as AsyncIterable<Buffer>) {
    bytes += part.length;
    if (bytes > MAX_ANSWER_BYTES) throw new Error(`${url.host} sent a response of more than ${MAX_ANSWER_BYTES} bytes`);
    parts.push(part);
  }
  return { status: answer.statusCode ?? 0, headers: answer.headers, body: Buffer.concat(parts) };
}

/** Returns the system's root certificates; undefined when it has none, so that those of Node.js apply. */
function systemRoots(): Buffer | undefined {
  try {
    return readFileSync(process.env.SSL_CERT_FILE || SYSTEM_ROOTS);
  } catch {
    return undefined;
  }
}
