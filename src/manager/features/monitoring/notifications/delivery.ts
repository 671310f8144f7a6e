/** Makes the request to a target. What it reports contains no part of the URL and none of the response but its status, or a known refusal. */
import { STATUS_CODES } from "node:http";
import type { Agent } from "node:https";
import type { NotificationTarget } from "../../../../api/generated/tswarm/v1/notifications.js";
import { lookUpIn } from "../../../../http/look-up.js";
import { agentFor, httpRequest, NoAnswerError } from "../../../../http/timed-request.js";
import { isHeartbeat } from "../../../../model/notifications/notification-kinds.js";
import type { Store } from "../../../../store/store.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import { retryAfterMs } from "../../ingress/acme/answers.js";
import { requestOf } from "./formats.js";
import type { Message } from "./message.js";

export interface DeliveryFailure {
  readonly error: string;
  readonly retryAfterMs?: number | undefined;
  /** Whether the server objects to this very message, so that another try is of no use. */
  readonly isFinal?: boolean;
}

const TIMEOUT_MS = 10_000;
const FINAL_STATUSES: readonly number[] = [400, 413, 422];
const HEARTBEAT_BYTES = 200;
/** Healthchecks answers 200 to a call that it does not count. Uptime Kuma has the status 404 with its refusal, unless it is old. */
const REFUSED_HEARTBEATS: readonly (readonly [body: RegExp, error: string])[] = [
  [/^OK \(not found\)/, 'the monitoring server does not know this URL (it answered "OK (not found)")'],
  [/^OK \(rate limited\)/, 'this URL is called too often (the monitoring server answered "OK (rate limited)")'],
  [/^OK \(|^\{\s*"ok"\s*:\s*false/, "the server answered that it has not counted the heartbeat"],
];
/** An earlier try would count against the server's limit. */
const AFTER_REFUSAL_MS = 60_000;
const CONNECTION_ERROR = /^E(CONNREFUSED|CONNRESET|HOSTUNREACH|NETUNREACH|TIMEDOUT)$/;

/** @returns undefined unless the secret is one HTTP or HTTPS URL */
export function urlIn(read: StoreReader, secret: string): URL | undefined {
  const text = Buffer.from(read.find("secret", "name", nameKey(secret))[0]?.spec?.data ?? [])
    .toString()
    .trim();
  return /^https?:\/\/\S{1,4000}$/i.test(text) && URL.canParse(text) ? new URL(text) : undefined;
}

export class Delivery {
  readonly #store: Store;
  readonly #stopped = new AbortController();
  #agent: Agent | undefined;

  constructor(store: Store) {
    this.#store = store;
  }

  /** @returns undefined when the server has accepted the message */
  async send(target: NotificationTarget, message: Message): Promise<DeliveryFailure | undefined> {
    const url = this.#store.view((read) => urlIn(read, target.urlSecret));
    if (!url) return { error: `the secret "${target.urlSecret}" is missing, or contains no URL` };
    if (url.protocol === "https:") this.#agent ??= agentFor("");
    const nowMs = this.#store.clock.now();
    const maxBytes = isHeartbeat(target) ? HEARTBEAT_BYTES : 0;
    try {
      const { status, headers, body } = await httpRequest({
        ...requestOf(target, url, message, nowMs),
        ...(url.protocol === "https:" && { agent: this.#agent! }),
        lookUp,
        timeoutMs: TIMEOUT_MS,
        maxBytes,
        signal: this.#stopped.signal,
      });
      if (status >= 200 && status < 300) {
        const error = REFUSED_HEARTBEATS.find(([refusal]) => refusal.test(body))?.[1];
        return error ? { error, retryAfterMs: AFTER_REFUSAL_MS } : undefined;
      }
      const answer = `the server answered ${status} ${STATUS_CODES[status] ?? ""}`.trim();
      return {
        error: status < 400 ? `${answer}, and redirects are not followed` : answer,
        retryAfterMs: retryAfterMs(headers["retry-after"], nowMs),
        isFinal: FINAL_STATUSES.includes(status),
      };
    } catch (error) {
      if (error instanceof NoAnswerError) return { error: explain(error) };
      if (this.isStopped) return { error: "this manager is no longer the leader" };
      throw error;
    }
  }

  get isStopped(): boolean {
    return this.#stopped.signal.aborted;
  }

  stop(): void {
    this.#stopped.abort();
    this.#agent?.destroy();
  }
}

function lookUp(host: string, signal: AbortSignal): Promise<readonly string[]> {
  return lookUpIn()(host, signal).catch(() => Promise.reject(new NoAnswerError("no address", "ENOTFOUND")));
}

/** The messages of other errors may name the host. */
function explain({ code, message }: NoAnswerError): string {
  if (CONNECTION_ERROR.test(code)) return `the leader cannot reach the server: ${message}`;
  if (code === "ENOTFOUND") return "the leader cannot resolve the URL's host name";
  if (code === "EPROTO") return "the TLS handshake failed, as with a server that speaks only HTTP";
  if (/CERT|SIGNATURE/.test(code)) return `the leader does not trust the server's certificate (${code})`;
  return `the request to the server failed${code && ` (${code})`}`;
}
