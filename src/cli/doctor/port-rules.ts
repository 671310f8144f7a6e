/** Reports the operator's rules that do not do to a published port what they say. */
import { GATEWAY_BRIDGE } from "../../../overlay/names.js";
import type { PublishedService } from "../../api/generated/tswarm/v1/node.js";
import { attempt } from "../../async/attempt.js";
import { judgeServices, observePublishingHost, type ServiceFinding } from "../../firewall/published-ports.js";
import { about, say } from "../../model/findings/finding.js";
import { ALLOW_FROM_LABEL } from "../../model/network/allow-lists.js";
import { nativePortsText } from "../../model/ports/native-ports.js";
import { nameList } from "../../operations/name-list.js";
import type { DoctorFinding } from "./json.js";

const RULES = about("published ports", { describe: "whether the host's firewall rules apply to published ports" });

/** @returns nothing where the rules cannot be read, which another check reports */
export function checkPortRules(services: readonly PublishedService[] = []): readonly DoctorFinding[] {
  if (services.length === 0) return [];
  return portRuleFindings(attempt(() => judgeServices(observePublishingHost(GATEWAY_BRIDGE), services)) ?? []);
}

/** Returns one finding for each rule. The function is pure. */
export function portRuleFindings(findings: readonly ServiceFinding[]): readonly DoctorFinding[] {
  // The check of native ports reports what the input chain denies to IPv6 clients.
  const own = findings.filter((one) => !(one.code === "bypassed" && one.hook === "input" && one.family === 6));
  return [...Map.groupBy(own, ({ code, rule }) => `${code} ${rule}`).values()].map((alike) => {
    const first = alike[0]!;
    const services = [...new Set(alike.map(({ service }) => service))];
    const ports = [...new Set(alike.map(({ port }) => `${port.publishedPort}/${port.protocol}`))];
    const what = `${nativePortsText(alike.map(({ port }) => port))} of ${nameList(services)}`;
    return { ...ruleFinding(first, what), details: { code: first.code, rule: first.rule, services, ports } };
  });
}

function ruleFinding(finding: ServiceFinding, what: string): DoctorFinding {
  const label = say`the service's label ${ALLOW_FROM_LABEL}`;
  switch (finding.code) {
    case "bypassed":
      return RULES.warning(
        finding.code,
        say`clients reach ${what}, although this rule denies them: ${finding.rule}`,
        say`list the allowed clients in ${label}, or set that label to "none"; if these clients may connect, remove the rule`,
      );
    case "cancelled":
      return RULES.warning(
        finding.code,
        say`everybody reaches ${what}, because "${finding.by}" cancels ${finding.rule}`,
        say`remove the rule that accepts all traffic to ${GATEWAY_BRIDGE}, and allow each port separately; or list the allowed clients in ${label}`,
      );
    case "dropped":
      return RULES.note(
        finding.code,
        say`most clients do not reach ${what}; their packets are dropped by ${finding.rule}`,
        say`if other clients need access, allow them to port ${finding.port.targetPort} before that rule; a rule for all traffic to ${GATEWAY_BRIDGE} would open every port`,
      );
  }
}
