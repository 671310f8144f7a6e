/** Sums up the steps of outside clients through all nodes, for all ports of a service. The module is pure. */
import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { type Finding, type Level, type Phrase, say } from "../../../model/findings/finding.js";
import { portKey } from "../../../model/ports/publish-label.js";
import { nameList } from "../../../operations/name-list.js";
import { serviceName } from "../../../operations/objects.js";
import type { PortWays } from "../client/follow-ports.js";
import { run } from "../path/hops.js";
import { type Fault, faultOf, worstFirst } from "./fault.js";

/** One client gets through in spite of these warnings, but the verdict is about all clients and all tasks. */
const WARNINGS: Readonly<Record<string, Level>> = {
  "tunnel avoided": "error",
  "list closed": "note",
  // The port is meant for the hosts' own programs.
  "address no-client": "ok",
};

/** The ports and nodes that fail at the same step share one fault, which has the words of the first. */
export function portFaults(service: Service, ports: readonly PortWays[]): readonly Fault[] {
  const stops = ports.flatMap(({ port, ways }) =>
    ways.flatMap(({ node, steps }) => {
      const [step] = worstFirst(steps.flatMap(judged));
      return step ? { port: portKey(port), nodeId: node.id, step } : [];
    }),
  );
  const byPort = [...Map.groupBy(stops, ({ port, step }) => `${port} ${stepKey(step)}`).values()].map((alike) => ({
    ...alike[0]!,
    nodeIds: [...new Set(alike.map(({ nodeId }) => nodeId))],
  }));
  return [...Map.groupBy(byPort, ({ step, nodeIds }) => `${stepKey(step)} ${nodeIds}`).values()].map((alike) => {
    const { step, nodeIds } = alike[0]!;
    const message = summaryOf(
      step,
      alike.map(({ port }) => port),
    );
    const advice = step.advice || (["error", "unknown"].includes(step.level) ? run("net check") : "");
    return faultOf({ ...step, message, advice }, { nodeIds, service: serviceName(service), cause: step.message });
  });
}

function judged(step: Finding): Finding | [] {
  if (step.level === "ok" || step.level === "note") return [];
  const level = (step.level === "warning" && WARNINGS[`${step.subject} ${step.code}`]) || step.level;
  return level === "ok" ? [] : { ...step, level };
}

/** Names the place of a step: "firewall", "tunnel". */
export function placeOf({ subject }: Pick<Finding, "subject">): string {
  return subject === "path" ? "load balancer" : subject;
}

function stepKey({ subject, code, level }: Finding): string {
  return `${subject} ${code} ${level}`;
}

function summaryOf(step: Finding, ports: readonly string[]): Phrase {
  const isOne = ports.length === 1;
  const which = `${isOne ? "port" : "ports"} ${nameList(ports)}`;
  if (step.level === "warning") return say`${which} may not work for every client`;
  if (step.level === "unknown") return say`the ${placeOf(step)} of ${which} could not be checked`;
  if (step.subject === "port" || step.level === "note") return say`${which} ${isOne ? "is" : "are"} closed`;
  return say`${which} ${isOne ? "fails" : "fail"} at the ${placeOf(step)}`;
}
