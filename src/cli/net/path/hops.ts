/** The steps on the way of a connection, which the findings of `tsctl net check` are about. */
import {
  type ConnectResult,
  ConnectResult_Outcome as Outcome,
} from "../../../api/generated/tswarm/v1/connection_check.js";
import type { RouteFault } from "../../../api/generated/tswarm/v1/network_report.js";
import { routeFaultText, routeRemedy } from "../../../diagnosis/network/host-route-wording.js";
import { tsctl } from "../../../diagnosis/wording.js";
import { type Advice, about, type Finding, type Phrase, say } from "../../../model/findings/finding.js";

export const NAME = about("name");
export const NETWORK = about("network");
export const VIRTUAL_IP = about("virtual IP");
export const BACKEND = about("backend");
export const TUNNEL = about("tunnel");
export const LISTENER = about("listener");
export const CONNECTION = about("connection");
export const PORT = about("port");
export const ADDRESS = about("address");
export const ROUTE = about("route");
export const FIREWALL = about("firewall");
export const LIST = about("list");
export const PATH = about("path");
export const KERNEL = about("kernel");

/** One of the above. An error there names a cause. A note is a symptom, which a later step explains. */
export type Hop = ReturnType<typeof about<string>>;

/** Advises a command of tsctl. */
export function run(...words: Parameters<typeof tsctl>): Advice {
  return { command: tsctl(...words) };
}

/** A rule that stops packets may be a ban, so no command overrides it. */
export function liftingAdvice(host: string): Phrase {
  return say`if that is not intended, change that rule on ${host}`;
}

export function routeStep(fault: RouteFault, host: string, client?: string): Finding {
  const advice = say`on ${host}: ${routeRemedy(fault)}`;
  return ROUTE.error("misrouted", say`on ${host}, ${routeFaultText(fault, client)}`, advice);
}

export function isReached(steps: readonly Finding[]): boolean {
  return steps.every(({ level }) => level !== "error" && level !== "unknown");
}

export function isFailed({ level }: Finding): boolean {
  return level === "error";
}

/** The kernel sends a SYN again after one second. */
const RETRY_MS = 1000;

/** Tells the outcome of one connection. */
export function tried(hop: Hop, what: Phrase, { outcome, elapsedMs }: ConnectResult): Finding {
  if (outcome === Outcome.REFUSED) return hop.note("refused", what);
  if (outcome !== Outcome.CONNECTED) return hop.note(outcome === Outcome.SILENT ? "no-answer" : "unreachable", what);
  if (elapsedMs < RETRY_MS) return hop.ok("connected", what);
  return hop.warning("slow", say`${what}: connected only after ${elapsedMs} ms`);
}
