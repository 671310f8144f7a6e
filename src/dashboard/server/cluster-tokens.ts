/** The gate of `tswarmd --dashboard-addr`: the tokens whose hashes the cluster has. A token is its own key, so sessions outlast restarts. */
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import { pause } from "../../async/timeout.js";
import { type DashboardToken, dashboardTokens, hashOfSecret } from "../../model/labels/dashboard-tokens.js";
import { type Connection, TimeoutError } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import type { LoginResponse, Session } from "../protocol.js";
import type { Gate } from "./gate.js";
import { HttpError } from "./http-error.js";

/** How long the list of tokens is used without asking again, and so the delay of a revocation. */
const FRESH_MS = 1000;
/** An unknown token may just have been created. It causes a new list, but no more often than this. */
const MIN_PAUSE_MS = 100;
const LIST_TIMEOUT_MS = 10_000;
/** A known token waits no longer for a list than this after it was asked for, so that a silent manager does not stop the page. */
const KNOWN_WAIT_MS = 1000;
/** While the manager does not answer, the last list holds for this long, so that open tabs can say what has happened. */
const GRACE_MS = 300_000;
const ADVICE = 'to create a token on a manager, run "tsctl dashboard token create NAME"';

/** A list of tokens that has been asked for. */
interface Listing {
  readonly answered: Promise<void>;
  /** Also resolves when the answer takes long. */
  readonly overdue: Promise<void>;
}

export class ClusterTokens implements Gate {
  readonly #connection: Connection;
  #tokens: readonly DashboardToken[] = [];
  #listedMs = Number.NEGATIVE_INFINITY;
  #askedMs = Number.NEGATIVE_INFINITY;
  #listing: Listing | undefined;
  /** Why the last list has failed; empty when it has not. */
  #problem = "";

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  async logIn(token: string): Promise<LoginResponse> {
    return { ...(await this.sessionOf(token)), key: token };
  }

  async sessionOf(key: string): Promise<Session> {
    const hash = hashOfSecret(key);
    const find = () =>
      performance.now() - this.#listedMs < GRACE_MS ? this.#tokens.find((token) => token.hash === hash) : undefined;
    if (find() === undefined) await this.#list().answered;
    else if (performance.now() - this.#askedMs > FRESH_MS) await this.#list().overdue;
    const token = find();
    if (!token && this.#problem !== "") throw new HttpError(503, this.#problem);
    if (key === "") throw new HttpError(401, `a token is needed: ${ADVICE}`);
    if (!token) throw new HttpError(401, `this token is wrong or was revoked; ${ADVICE}`);
    if (token.expiresMs <= Date.now()) throw new HttpError(401, `this token has expired: ${ADVICE}`);
    return { name: token.name, role: token.role, ...(token.canRestore && { canRestore: true }) };
  }

  logOut(): void {
    // The page forgets the token, which stays valid until it is revoked.
  }

  #list(): Listing {
    if (this.#listing) return this.#listing;
    const ended = new AbortController();
    const answered = this.#ask().finally(() => {
      this.#listing = undefined;
      ended.abort();
    });
    this.#listing = { answered, overdue: pause(KNOWN_WAIT_MS, ended.signal) };
    return this.#listing;
  }

  async #ask(): Promise<void> {
    const pauseMs = this.#askedMs + MIN_PAUSE_MS - performance.now();
    if (pauseMs > 0) await new Promise((resolve) => setTimeout(resolve, pauseMs));
    try {
      const request = { filters: undefined };
      const { clusters } = await this.#connection.call(ControlService.listClusters, request, LIST_TIMEOUT_MS);
      this.#tokens = dashboardTokens(clusters[0]?.spec?.annotations?.labels);
      this.#listedMs = performance.now();
      this.#problem = "";
    } catch (error) {
      const isExplained = error instanceof ClientError && !(error instanceof TimeoutError);
      this.#problem = isExplained ? error.message : "this node's manager does not answer; try another manager";
    }
    this.#askedMs = performance.now();
  }
}
