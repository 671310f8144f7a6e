/** A proxy without HAProxy, for tests that play requests in virtual time. */
import { FailureCounter } from "../../../src/agent/ingress/access-log/failure-counter.js";
import { EMPTY_LEDGER, withReading } from "../../../src/agent/ingress/haproxy/request-ledger.js";
import { ProxyReport } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { routed } from "../../diagnosis/sample-ingress.js";

/** A status, or the milliseconds after which the client leaves. The path may have a "#" for a number that is new each time. */
export type Request = readonly [result: number | `${number}ms`, path: string];

export const WEB = routed("web", { certificate: "none" });

/** Counts as HAProxy does, and as the agent then does. */
export class PlayedProxy {
  readonly counter = new FailureCounter();
  readonly #counts = { requests: 0, clientErrors: 0, serverErrors: 0 };
  #successes = 0;
  #ledger = EMPTY_LEDGER;

  serve([result, pattern]: Request): void {
    const hasLeft = typeof result === "string";
    const status = hasLeft ? 400 : result;
    const path = pattern.replace("#", `${this.#counts.requests++}`);
    if (status < 400) this.#successes++;
    else this.#counts[status < 500 ? "clientErrors" : "serverErrors"]++;
    const durationMs = hasLeft ? Number.parseInt(result, 10) : 1;
    if (hasLeft || status >= 500)
      this.counter.add({ serviceId: WEB.id, status, hasLeft, method: "GET", path, durationMs });
  }

  report(): ProxyReport {
    const counts = new Map([["s0", { ...this.#counts }]]);
    const reading = { workerId: "1", counts, successes: { s0: { a: this.#successes } }, logged: this.counter.take() };
    this.#ledger = withReading(this.#ledger, reading, new Map([["s0", WEB.id]]));
    const outcomes = this.#ledger.outcomes![WEB.id];
    return ProxyReport.fromPartial({
      services: [{ serviceId: WEB.id, counts: this.#ledger.totals[WEB.id], outcomes }],
    });
  }
}
