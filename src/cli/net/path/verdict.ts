/** Turns what a check has observed into its steps, up to the first that fails. The module is pure. */
import { isProxied, proxyAdvice } from "../../../client/connections/settings.js";
import { hostOf, tsctl } from "../../../client/diagnosis/wording.js";
import { type Evidence, failed, isConnected, isFailed, isLost, type Step, unknown, warning } from "./evidence.js";
import { foundName, missedName } from "./name-steps.js";
import { outsideSteps } from "./outside-steps.js";
import { callerName } from "./plan.js";
import { serviceSteps } from "./service-steps.js";

export function verdict(evidence: Evidence): readonly Step[] {
  const { addresses, target, task, results } = evidence;
  const isInCluster = target.virtualIps.length + target.backends.length > 0;
  const steps =
    addresses.length === 0
      ? missedName(evidence)
      : [...foundName(evidence), ...(isInCluster ? serviceSteps(evidence) : outsideSteps(evidence))];
  const end = steps.findIndex(isFailed);
  if (end >= 0) return [...steps.slice(0, end), ...unread(evidence), steps[end]!];
  if (!task) {
    const name = callerName(evidence);
    return [...steps, failed("connection", `not tried, because ${name} has no running task`, tsctl("why", name))];
  }
  if ([...results.values()].some(isConnected)) {
    const { service, to } = evidence;
    const hasProxy = isInCluster && service && isProxied(service, to.host.toLowerCase());
    return hasProxy ? [...steps, warning("connection", proxyAdvice(to.host), `add ${to.host} to NO_PROXY`)] : steps;
  }
  return [
    ...steps,
    failed("connection", "no address accepts the connection, and the cause is not known", "tsctl net check"),
  ];
}

/** The cause of lost packets is looked for in what the nodes know, so the verdict says what they have not told. */
function unread({ snapshot, results, unobserved }: Evidence): readonly Step[] {
  if (![...results.values()].some(isLost)) return [];
  const ofNodes = [...snapshot.reports].flatMap(([nodeId, reply]) =>
    "problem" in reply ? `the routes and tables of ${hostOf(snapshot, nodeId)} were not read: ${reply.problem}` : [],
  );
  const ofKernels = unobserved ? [`the nodes' firewalls were not read: ${unobserved}`] : [];
  return [...ofNodes, ...ofKernels].map((found) => unknown("network", found));
}
