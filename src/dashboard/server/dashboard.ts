/** Answers the dashboard's HTTP requests, for `tsctl dashboard` and for tswarmd alike. */
import type { IncomingMessage, ServerOptions, ServerResponse } from "node:http";
import { pause } from "../../async/timeout.js";
import { stackOf } from "../../log/stack-trace.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import type { ImageAccess } from "../actions/images.js";
import type { Refusal, Route, Session } from "../protocol.js";
import { ActionRequests } from "./action-requests.js";
import { EventStream, eventOf } from "./event-stream.js";
import type { Gate } from "./gate.js";
import { HttpError, INTERNAL_ERROR, statusOf } from "./http-error.js";
import { readJson, textOf, writeJson } from "./json-body.js";
import { LiveViews, type LiveViewsOptions } from "./live-views.js";
import { PageFiles } from "./page-files.js";
import { checkHost, checkOrigin, keyOf, SECURITY_HEADERS, type Site } from "./request-guard.js";

export interface DashboardOptions extends LiveViewsOptions {
  readonly gate: Gate;
  readonly site: Site;
  /** The folder with the page's bundles. */
  readonly assets: string;
  readonly images: ImageAccess;
  /** Returns the connection through which a session makes changes, which names their author. */
  readonly connectionOf: (session: Session) => Connection;
  readonly onLogin?: (session: Session, address: string) => void;
}

/** The limits of an HTTP server for the dashboard. Requests are small, so a slow one is not waited for. */
export const SERVER_OPTIONS: ServerOptions = {
  headersTimeout: 10_000,
  requestTimeout: 10_000,
  keepAliveTimeout: 30_000,
  connectionsCheckingInterval: 5000,
};
export const MAX_CONNECTIONS = 1024;
const MAX_TABS = 200;
/** One token cannot take all tabs. */
export const MAX_TABS_PER_NAME = 50;
/** The requests of one name within a window of time: ample for a person who types into a search field, which opens a stream for each key. */
const MAX_REQUESTS = 300;
const RATE_WINDOW_MS = 10_000;
/** How often a tab's key and the staleness are checked, and after how many checks the status is repeated. */
const CHECK_INTERVAL_MS = 1000;
const STATUS_CHECKS = 4;

export class Dashboard {
  readonly #options: DashboardOptions;
  readonly #files: PageFiles;
  readonly #views: LiveViews;
  readonly #actions = new ActionRequests();
  /** The open streams, each with the name of its session. */
  readonly #tabs = new Map<EventStream, string>();
  readonly #requests = new Map<string, number>();
  #windowEndMs = 0;

  constructor(options: DashboardOptions) {
    this.#options = options;
    this.#files = new PageFiles(options.assets);
    this.#views = new LiveViews(options);
  }

  /** Begins to read the cluster, so that the first tab need not wait for that. */
  prepare(): void {
    this.#views.prepare();
  }

  close(): void {
    for (const stream of this.#tabs.keys()) stream.end();
    this.#views.stop();
  }

  /** Answers a request, and never rejects. */
  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    for (const [name, value] of Object.entries(SECURITY_HEADERS)) response.setHeader(name, value);
    response.on("error", () => response.destroy());
    try {
      await this.#route(request, response);
    } catch (error) {
      const isExpected = error instanceof ClientError;
      if (!isExpected) this.#options.log(stackOf(error));
      if (response.headersSent) {
        response.destroy();
        return;
      }
      const status = isExpected ? statusOf(error) : 500;
      if (status === 401) response.setHeader("WWW-Authenticate", "Bearer");
      if (status === 413) response.setHeader("Connection", "close");
      writeJson(response, status, { message: isExpected ? error.message : INTERNAL_ERROR } satisfies Refusal);
    }
  }

  async #route(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { gate, site } = this.#options;
    const { method, headers, url = "" } = request;
    const [, path = "", query = ""] = /^([^?]*)\??(.*)$/s.exec(url) ?? [];
    checkHost(headers, site);
    const isApi = path.startsWith("/api/");
    const allowed = !isApi ? ["GET", "HEAD"] : path === "/api/stream" ? ["GET"] : ["POST"];
    if (!allowed.includes(method ?? "")) {
      response.setHeader("Allow", allowed.join(", "));
      throw new HttpError(405, `the method must be ${allowed.join(" or ")}`);
    }
    if (!isApi) return this.#files.serve(path, request, response);
    checkOrigin(headers, site);
    if (path === "/api/login") return this.#logIn(request, response);
    const key = keyOf(headers);
    const session = await gate.sessionOf(key);
    this.#count(session);
    if (path === "/api/stream") {
      return this.#stream(Object.fromEntries(new URLSearchParams(query)), key, session, request, response);
    }
    if (path === "/api/plan" || path === "/api/apply") {
      if (session.role !== "operator") throw new HttpError(403, "a viewer cannot change anything");
      const context = { connection: this.#options.connectionOf(session), images: this.#options.images };
      const body = await readJson(request);
      const answer =
        path === "/api/plan" ? this.#actions.plan(session, context, body) : this.#actions.apply(session, context, body);
      return writeJson(response, 200, await answer);
    }
    if (path !== "/api/logout") throw new HttpError(404, "page not found");
    gate.logOut(key);
    writeJson(response, 200, {});
  }

  async #logIn(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const login = await this.#options.gate.logIn(textOf(await readJson(request), "token").trim());
    this.#count(login);
    this.#options.onLogin?.({ name: login.name, role: login.role }, request.socket.remoteAddress ?? "");
    writeJson(response, 200, login);
  }

  /** Only requests with a valid key count, so that a stranger cannot lock anybody out. Keys are too long to be guessed at any rate. */
  #count({ name }: Session): void {
    if (performance.now() >= this.#windowEndMs) {
      this.#requests.clear();
      this.#windowEndMs = performance.now() + RATE_WINDOW_MS;
    }
    const count = (this.#requests.get(name) ?? 0) + 1;
    if (count > MAX_REQUESTS) throw new HttpError(429, "too many requests; try again in a few seconds");
    this.#requests.set(name, count);
  }

  async #stream(
    route: Route,
    key: string,
    session: Session,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const own = [...this.#tabs.values()].filter((name) => name === session.name).length;
    if (own >= MAX_TABS_PER_NAME || this.#tabs.size >= MAX_TABS) {
      throw new HttpError(429, "too many tabs show the dashboard; close some of them");
    }
    // The browser may have left while its key was checked.
    if (request.socket.destroyed) return;
    const stream = new EventStream(request, response);
    this.#tabs.set(stream, session.name);
    stream.signal.addEventListener("abort", () => this.#tabs.delete(stream));
    const reporting = this.#reportStatus(session, stream);
    this.#views.show(route, session.role, stream);
    await Promise.all([reporting, this.#endWithSession(key, session, stream)]);
  }

  async #reportStatus(session: Session, stream: EventStream): Promise<void> {
    let reported: string | undefined;
    for (let checks = 0; !stream.signal.aborted; checks++) {
      const { stale } = this.#views;
      if (stale !== reported || checks % STATUS_CHECKS === 0) {
        stream.replace("status", eventOf({ kind: "status", session, nowMs: Date.now(), stale }));
      }
      reported = stale;
      await pause(CHECK_INTERVAL_MS, stream.signal);
    }
  }

  /** Ends a stream when its key is no longer valid. The page then connects again, and is told why. */
  async #endWithSession(key: string, { role }: Session, stream: EventStream): Promise<void> {
    for (;;) {
      await pause(CHECK_INTERVAL_MS, stream.signal);
      if (stream.signal.aborted) return;
      const present = await this.#options.gate.sessionOf(key).catch(() => undefined);
      if (present?.role !== role) return stream.end();
    }
  }
}
