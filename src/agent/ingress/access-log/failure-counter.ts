/** Counts the requests that HAProxy reports as failed, by what their page says about the service as a whole. It does no I/O. */
import type { ProxyRoute } from "../../../api/generated/tswarm/v1/ingress.js";
import { combined, NO_OUTCOMES } from "../../../model/ingress/request-outcomes.js";
import { barePath } from "../../../model/ingress/route-paths.js";
import { type Logged, NOTHING_LOGGED } from "../haproxy/request-ledger.js";
import type { FailedRequest } from "./line-maker.js";

/** A client that leaves sooner has not waited for an answer, as many scanners do not. */
const WAITED_MS = 500;
/** A request that has waited this long may be a long poll. */
const LONG_POLL_MS = 15_000;
/** This many pages of a service may be broken, or be long polls, by themselves. */
const KEPT_PAGES = 2;

interface Pages {
  /** The paths of the service's routes, without a final slash. */
  readonly routed: ReadonlySet<string>;
  /** Those that have failed last. */
  failed: readonly string[];
}

export class FailureCounter {
  /** Both are by service id, and have only routed services. */
  #pages: ReadonlyMap<string, Pages> = new Map();
  #logged = new Map<string, Logged>();

  follow(routes: readonly ProxyRoute[]): void {
    const pages = new Map<string, Pages & { readonly routed: Set<string> }>();
    for (const { path, shares } of routes) {
      for (const { serviceId: id } of shares) {
        const own = pages.get(id) ?? { routed: new Set<string>(), failed: this.#pages.get(id)?.failed ?? [] };
        pages.set(id, own);
        own.routed.add(pageOf(barePath(path)));
      }
    }
    this.#pages = pages;
  }

  add(request: FailedRequest): void {
    const { serviceId, status, hasLeft, isTrial = false } = request;
    const pages = this.#pages.get(serviceId);
    if (!pages) return;
    const { outcomes, madeUp } = this.#logged.get(serviceId) ?? NOTHING_LOGGED;
    // A deployment is no visitor: it does not wait for a slow page, and sends a GET also to gRPC.
    const field = isTrial ? undefined : fieldOf(request, pages);
    const unanswered = Number(field !== undefined && hasLeft);
    const frontPageUnanswered = field === "frontPageFailures" ? unanswered : 0;
    const isMadeUp = (first: number): number => Number((hasLeft || isTrial) && Math.floor(status / 100) === first);
    this.#logged.set(serviceId, {
      outcomes: combined(outcomes, { ...NO_OUTCOMES, ...(field && { [field]: 1 }), unanswered, frontPageUnanswered }),
      madeUp: combined(madeUp, { requests: 0, clientErrors: isMadeUp(4), serverErrors: isMadeUp(5) }),
    });
  }

  /** Returns what was added since the last call, by service id. */
  take(): ReadonlyMap<string, Logged> {
    const logged = this.#logged;
    this.#logged = new Map();
    return logged;
  }
}

/** Remembers the page. @returns undefined for a request that is no sign of a fault */
function fieldOf(
  { hasLeft, method, path, durationMs }: FailedRequest,
  pages: Pages,
): `${"front" | "other" | "same"}PageFailures` | undefined {
  if (hasLeft && durationMs < WAITED_MS) return undefined;
  const page = pageOf(path);
  const mayBePoll = hasLeft && durationMs >= LONG_POLL_MS;
  const isRead = method === "GET" || method === "HEAD";
  if (isRead && (page === "" || (pages.routed.has(page) && !mayBePoll))) return "frontPageFailures";
  if (pages.failed.includes(page)) return mayBePoll ? undefined : "samePageFailures";
  pages.failed = [...pages.failed, page].slice(-KEPT_PAGES);
  return "otherPageFailures";
}

function pageOf(path: string): string {
  return path.replace(/\/$/, "");
}
