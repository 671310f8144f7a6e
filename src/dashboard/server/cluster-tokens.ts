/** The gate of `tswarmd --dashboard-addr`: the tokens whose hashes the cluster has. A token is its own key, so sessions outlast restarts. */
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import { type Connection, TimeoutError } from "../../client/connection.js";
import { ClientError } from "../../client/failure.js";
import { type DashboardToken, dashboardTokens, hashOfSecret } from "../../model/labels/dashboard-tokens.js";
import type { LoginResponse, Session } from "../protocol.js";
import type { Gate } from "./gate.js";
import { HttpError } from "./http-error.js";

/** How long the list of tokens is used without asking again, and so the delay of a revocation. */
const FRESH_MS = 1000;
/** An unknown token may just have been created. It causes a new list, but no more often than this. */
const MIN_PAUSE_MS = 100;
const LIST_TIMEOUT_MS = 2000;
/** While the manager does not answer, the last list holds for this long, so that open tabs can say what has happened. */
const GRACE_MS = 300_000;
const ADVICE = 'create one on a manager with "tsctl dashboard token create NAME"';

export class ClusterTokens implements Gate {
  readonly #connection: Connection;
  #tokens: readonly DashboardToken[] = [];
  #listedMs = Number.NEGATIVE_INFINITY;
  #askedMs = Number.NEGATIVE_INFINITY;
  #listing: Promise<void> | undefined;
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
    const find = () => this.#tokens.find((token) => token.hash === hash);
    const isKnown = find() !== undefined;
    if (!isKnown || performance.now() - this.#askedMs > FRESH_MS) {
      const listing = this.#list();
      // Once the manager is known to be silent, those who are signed in do not wait for it.
      if (!isKnown || this.#problem === "") await listing;
    }
    const token = performance.now() - this.#listedMs < GRACE_MS ? find() : undefined;
    if (!token && this.#problem !== "") throw new HttpError(503, this.#problem);
    if (key === "") throw new HttpError(401, `a token is needed: ${ADVICE}`);
    if (!token) throw new HttpError(401, `this token is wrong or was revoked: ${ADVICE}`);
    if (token.expiresMs <= Date.now()) throw new HttpError(401, `this token has expired: ${ADVICE}`);
    return { name: token.name, role: token.role };
  }

  logOut(): void {
    // The page forgets the token, which stays valid until it is revoked.
  }

  #list(): Promise<void> {
    this.#listing ??= this.#ask().finally(() => {
      this.#listing = undefined;
    });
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
      this.#problem = isExplained ? error.message : "this node's manager does not answer: try another manager";
    }
    this.#askedMs = performance.now();
  }
}
