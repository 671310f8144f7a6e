/** Reads what an ACME server answers (RFC 8555 section 7.1, RFC 9773), and trusts none of its shapes. The module is pure. */
import type { HttpAnswer } from "../../../../http/exchange.js";
import { jsonOf } from "../../../../model/text/decode.js";

export interface AcmeErrorFacts {
  /** The type of the CA's problem document without its prefix, such as "rateLimited"; empty without one. */
  readonly type?: string;
  /** The HTTP status of a refusal. */
  readonly status?: number;
  readonly retryAfterMs?: number | undefined;
  /** Whether the CA could not validate a challenge, rather than refusing a request. */
  readonly isValidation?: boolean;
}

/** An error within an order or a challenge has a type, but no status. */
const TEMPORARY_TYPES: readonly string[] = ["rateLimited", "badNonce", "serverInternal"];

/** The CA has refused something, or has answered in a way that cannot be used. The message is the CA's text, as it came. */
export class AcmeError extends Error {
  override readonly name = "AcmeError";
  constructor(
    message: string,
    readonly facts: AcmeErrorFacts = {},
  ) {
    super(message);
  }

  /** Whether the same request may succeed later. */
  get isTemporary(): boolean {
    const { status = 0, type = "" } = this.facts;
    return status >= 500 || status === 429 || TEMPORARY_TYPES.includes(type);
  }
}

export interface Directory {
  readonly newNonce: string;
  readonly newAccount: string;
  readonly newOrder: string;
  readonly renewalInfo: string | undefined;
  readonly needsExternalAccount: boolean;
}

export interface Order {
  readonly status: string;
  /** An order has one name, and so one authorization. */
  readonly authorization: string;
  readonly finalize: string;
  readonly certificate: string | undefined;
  readonly error: AcmeError | undefined;
  readonly retryAfterMs: number | undefined;
}

export type ChallengeType = "http-01" | "dns-01";

export interface Authorization {
  readonly status: string;
  /** The challenge of the type that was asked for. */
  readonly challenge: { readonly url: string; readonly token: string; readonly status: string } | undefined;
  readonly error: AcmeError | undefined;
  readonly retryAfterMs: number | undefined;
}

export interface RenewalWindow {
  readonly startMs: number;
  readonly endMs: number;
  readonly retryAfterMs: number | undefined;
}

export type Fields = Readonly<Record<string, unknown>>;

const ERROR_PREFIX = "urn:ietf:params:acme:error:";
const MAX_URL_LENGTH = 1000;
/** A token becomes part of a path, and a key in a map of HAProxy. */
const TOKEN = /^[\w-]{16,128}$/;
/** Let's Encrypt's longest limits last a week. */
const MAX_RETRY_AFTER_MS = 8 * 86_400_000;

/** One answer of the CA. Each reader throws AcmeError when the answer is not of its kind. */
export class AcmeAnswer {
  readonly http: HttpAnswer;
  readonly retryAfterMs: number | undefined;
  readonly #origin: string;
  readonly #fields: Fields;

  /** @param origin that of the directory, outside of which nothing is requested */
  constructor(http: HttpAnswer, origin: string, nowMs: number) {
    this.http = http;
    this.retryAfterMs = retryAfterMs(http.headers["retry-after"], nowMs);
    this.#origin = origin;
    this.#fields = fieldsOf(jsonOf(http.body));
  }

  /** Returns why the request has failed; undefined when it has succeeded. */
  failure(): AcmeError | undefined {
    const { status, headers, isCutOff } = this.http;
    if (isCutOff) return new AcmeError("its answer is too large");
    if (status >= 200 && status < 300) return undefined;
    const redirect = status < 400 && headers.location ? `, a redirect to ${headers.location}` : "";
    const facts = { status, retryAfterMs: this.retryAfterMs };
    return errorOf(this.#fields, facts) ?? new AcmeError(`HTTP status ${status}${redirect}`, facts);
  }

  directory(): Directory {
    const { newNonce, newAccount, newOrder, renewalInfo, meta } = this.#fields;
    if (newOrder === undefined) throw new AcmeError("its answer is not an ACME directory");
    return {
      newNonce: this.#url("newNonce", newNonce),
      newAccount: this.#url("newAccount", newAccount),
      newOrder: this.#url("newOrder", newOrder),
      renewalInfo: this.#isOwnUrl(renewalInfo) ? renewalInfo : undefined,
      needsExternalAccount: fieldsOf(meta).externalAccountRequired === true,
    };
  }

  /** Returns the URL of what the request has created. */
  location(): string {
    return this.#url("Location", this.http.headers.location);
  }

  order(): Order {
    const { status, authorizations, finalize, certificate, error } = this.#fields;
    return {
      status: textOf(status),
      authorization: this.#url("authorization", listOf(authorizations)[0]),
      finalize: this.#url("finalize", finalize),
      certificate: status === "valid" ? this.#url("certificate", certificate) : undefined,
      error: errorOf(fieldsOf(error), {}),
      retryAfterMs: this.retryAfterMs,
    };
  }

  authorization(challengeType: ChallengeType): Authorization {
    const status = textOf(this.#fields.status);
    const found = listOf(this.#fields.challenges)
      .map(fieldsOf)
      .find(({ type }) => type === challengeType);
    const token = textOf(found?.token);
    if (found && status === "pending" && !TOKEN.test(token)) throw new AcmeError("its challenge has no valid token");
    return {
      status,
      challenge: found && { url: this.#url("challenge", found.url), token, status: textOf(found.status) },
      error: errorOf(fieldsOf(found?.error), { isValidation: true }),
      retryAfterMs: this.retryAfterMs,
    };
  }

  renewalWindow(): RenewalWindow {
    const { start, end } = fieldsOf(this.#fields.suggestedWindow);
    const startMs = Date.parse(textOf(start));
    const endMs = Date.parse(textOf(end));
    if (!(startMs < endMs))
      throw new AcmeError("the CA's answer has no valid time window for renewing the certificate");
    return { startMs, endMs, retryAfterMs: this.retryAfterMs };
  }

  #url(what: string, value: unknown): string {
    if (this.#isOwnUrl(value)) return value;
    if (typeof value !== "string") throw new AcmeError(`its answer has no ${what} URL`);
    throw new AcmeError(`its ${what} URL is not at ${this.#origin}: ${value}`);
  }

  #isOwnUrl(value: unknown): value is string {
    if (typeof value !== "string" || value.length > MAX_URL_LENGTH || !URL.canParse(value)) return false;
    return new URL(value).origin === this.#origin;
  }
}

/** Reads a Retry-After header, which has seconds or a date (RFC 9110 section 10.2.3). */
export function retryAfterMs(header: string | undefined, nowMs: number): number | undefined {
  if (header === undefined) return undefined;
  const waitMs = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - nowMs;
  return Number.isNaN(waitMs) ? undefined : Math.min(Math.max(0, waitMs), MAX_RETRY_AFTER_MS);
}

/** Reads a problem document (RFC 8555 section 6.7). */
function errorOf({ type, detail, subproblems }: Fields, facts: AcmeErrorFacts): AcmeError | undefined {
  if (typeof type !== "string") return undefined;
  const name = type.replace(ERROR_PREFIX, "");
  const details = [textOf(detail) || name, textOf(fieldsOf(listOf(subproblems)[0]).detail)];
  return new AcmeError(details.filter(Boolean).join(": "), { ...facts, type: name });
}

export function fieldsOf(value: unknown): Fields {
  return typeof value === "object" && value !== null ? (value as Fields) : {};
}

export function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

export function textOf(value: unknown): string {
  return typeof value === "string" ? value : "";
}
