/** What a check has observed, and the steps in which it is told. */
import {
  type ConnectResult,
  ConnectResult_Outcome as Outcome,
  type ResolveResponse,
} from "../../../api/generated/tswarm/v1/connection_check.js";
import type { NodeObservation } from "../../../api/generated/tswarm/v1/link.js";
import type { RouteFault } from "../../../api/generated/tswarm/v1/network_report.js";
import type { TaskSample } from "../../../api/generated/tswarm/v1/task_traffic.js";
import { routeFaultText, routeRemedy } from "../../../client/route-faults.js";
import type { Question, Target } from "./plan.js";

/** The snapshot has the reports of the nodes on the way. */
export interface Evidence extends Question {
  /** Absent for an address, and for a caller without a task. */
  readonly resolved: ResolveResponse | undefined;
  readonly addresses: readonly string[];
  readonly target: Target;
  /** By address; empty for a caller without a task. */
  readonly results: ReadonlyMap<string, ConnectResult>;
  readonly isConntrackFull: boolean;
  /** By task id, from before the connections were made. */
  readonly samples: ReadonlyMap<string, TaskSample>;
  /** The ids of the tasks in which a backlog has overflowed during the check. */
  readonly overflowing: ReadonlySet<string>;
  /** The ids of the silent backends whose own SYN does not reach the caller. */
  readonly lostBack: ReadonlySet<string>;
  /** The nodes' kernel state, which is read only where packets are lost. */
  readonly observations: readonly NodeObservation[];
  readonly dataPathPort: number;
  /** Why that state could not be read. */
  readonly unobserved?: string | undefined;
}

export interface Step {
  readonly step:
    | "name"
    | "network"
    | "virtual IP"
    | "backend"
    | "tunnel"
    | "listener"
    | "connection"
    | "port"
    | "address"
    | "route"
    | "firewall"
    | "list";
  /** Only "failed" names a cause, and "unknown" is evidence that is missing. The last three are symptoms, which a later step explains. */
  readonly result: "ok" | "warning" | "failed" | "unknown" | "refused" | "no answer" | "unreachable";
  readonly found: string;
  /** What to do; "" when there is no advice. */
  readonly remedy: string;
}

export function ok(step: Step["step"], found: string): Step {
  return { step, result: "ok", found, remedy: "" };
}

export function warning(step: Step["step"], found: string, remedy = ""): Step {
  return { step, result: "warning", found, remedy };
}

export function failed(step: Step["step"], found: string, remedy: string): Step {
  return { step, result: "failed", found, remedy };
}

export function unknown(step: Step["step"], found: string, remedy = ""): Step {
  return { step, result: "unknown", found, remedy };
}

export function routeStep(fault: RouteFault, host: string, client?: string): Step {
  return failed("route", `on ${host}, ${routeFaultText(fault, client)}`, `on ${host}: ${routeRemedy(fault)}`);
}

export function isUnknown({ result }: Step): boolean {
  return result === "unknown";
}

export function isReached(steps: readonly Step[]): boolean {
  return !steps.some((one) => isFailed(one) || isUnknown(one));
}

export function isFailed({ result }: Step): boolean {
  return result === "failed";
}

export function isConnected(result: ConnectResult | undefined): boolean {
  return result?.outcome === Outcome.CONNECTED;
}

/** Whether a connection was tried, and neither accepted nor refused. */
export function isLost(result: ConnectResult | undefined): boolean {
  return result !== undefined && result.outcome !== Outcome.CONNECTED && result.outcome !== Outcome.REFUSED;
}

/** The kernel sends a SYN again after one second. */
const RETRY_MS = 1000;

/** Tells the outcome of one connection. */
export function tried(step: Step["step"], what: string, { outcome, elapsedMs }: ConnectResult): Step {
  if (outcome === Outcome.CONNECTED) {
    return elapsedMs < RETRY_MS ? ok(step, what) : warning(step, `${what}: connected only after ${elapsedMs} ms`);
  }
  const result = outcome === Outcome.REFUSED ? "refused" : outcome === Outcome.SILENT ? "no answer" : "unreachable";
  return { step, result, found: what, remedy: "" };
}
