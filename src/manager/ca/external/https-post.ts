import { type Agent, request } from "node:https";
import type { NodeCertificate } from "../../../security/node-certificate/node-certificate.js";
import type { Clock } from "../../../store/clock.js";
import { AuthorityError } from "./cfssl-protocol.js";

export interface PostOptions {
  readonly url: string;
  /** The request's body, which is JSON. */
  readonly body: string;
  /** The roots that the server's certificate must lead to, as PEM. */
  readonly rootsPem: string;
  /** The certificate that this manager presents; undefined when it presents none. */
  readonly own: NodeCertificate | undefined;
  readonly agent: Agent;
  readonly clock: Clock;
}

/** The timeout of a whole request, from connecting to the last byte. SwarmKit gives an external CA the same 5 seconds. */
const TIMEOUT_MS = 5000;
/** A response holds one certificate of a few kilobytes, so this limit only stops a faulty server from filling memory. */
const MAX_ANSWER_BYTES = 256 * 1024;

/** Sends a POST request; it follows no redirect. @throws AuthorityError */
export function post(options: PostOptions): Promise<{ readonly status: number; readonly body: string }> {
  const { url, body, rootsPem, own, agent, clock } = options;
  return new Promise((resolve, reject) => {
    const fail = (reason: string) => {
      cancelTimer();
      reject(new AuthorityError(reason));
      call.destroy();
    };
    const cancelTimer = clock.after(TIMEOUT_MS, () => fail(`no response within ${TIMEOUT_MS} ms`));
    const call = request(
      url,
      {
        method: "POST",
        agent,
        ca: rootsPem,
        minVersion: "TLSv1.2",
        ...(own ? { cert: own.certificatePem, key: own.keyPem } : {}),
        headers: { "content-type": "application/json", "content-length": Buffer.byteLength(body) },
      },
      (answer) => {
        const chunks: Buffer[] = [];
        let bytes = 0;
        answer.on("data", (chunk: Buffer) => {
          bytes += chunk.length;
          if (bytes > MAX_ANSWER_BYTES) fail(`its response is larger than ${MAX_ANSWER_BYTES} bytes`);
          else chunks.push(chunk);
        });
        answer.on("error", (error) => fail(error.message));
        answer.on("end", () => {
          cancelTimer();
          resolve({ status: answer.statusCode ?? 0, body: Buffer.concat(chunks).toString() });
        });
      },
    );
    call.on("error", (error) => fail(error.message));
    call.end(body);
  });
}
