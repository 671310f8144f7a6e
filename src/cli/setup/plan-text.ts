/** Formats the plan of setup. Pure. */
import { counted } from "../../model/text/format.js";
import { problemsText, WIDTH } from "../hosts/problems.js";
import { type Column, renderTable, visible } from "../render/table.js";
import { wrap } from "../render/wrap.js";
import { PROGRAM_NAMES } from "./host-checks.js";
import { joinsGroup } from "./host-steps.js";
import type { HostPlan, SetupOptions, SetupPlan } from "./plan.js";

/** The user agrees to all of this, so a narrow screen moves columns below their rows, and leaves none out. */
const COLUMNS: readonly Column<HostPlan>[] = [
  { title: "HOST", value: ({ facts }) => facts.label },
  { title: "ADDRESS", value: ({ address, isTranslated }) => (isTranslated ? `${address} (NAT)` : address) },
  { title: "ROLE", value: ({ isManager }) => (isManager ? "manager" : "worker") },
  { title: "INSTALL", holds: "list", value: (host) => missing(host).join(", ") || "nothing" },
];

const WITHOUT_PROXY = `Leave the HTTPS proxy off. For Let's Encrypt, add --email ADDRESS. For the private CA, run "tsctl ingress enable" afterwards.`;

function missing({ installsTswarm, programs }: HostPlan): string[] {
  return [...(installsTswarm ? ["tswarm"] : []), ...programs.map((program) => PROGRAM_NAMES[program]!)];
}

/**
 * @param former the context that is the current one so far, if that is another
 * @param columns the width of the screen; absent for a file or a pipe
 */
export function planText(
  plan: SetupPlan,
  options: SetupOptions,
  context: string,
  former?: string,
  columns?: number,
): string {
  const saving = `Save the context ${context}, and make it the current one${former ? ` in place of ${former}` : ""}.`;
  const list = [...stepsOf(plan, options), saving].flatMap((step) => wrap(`- ${visible(step)}`, WIDTH));
  const warnings = plan.warnings.length > 0 ? `\nWarnings:\n${problemsText(plan.warnings)}` : "";
  return `${renderTable(COLUMNS, plan.hosts, { columns })}\n${list.join("\n")}\n${warnings}`;
}

function* stepsOf(plan: SetupPlan, options: SetupOptions): Iterable<string> {
  const hosts = (is: (host: HostPlan) => boolean) =>
    plan.hosts.flatMap((one) => (is(one) ? one.facts.label : [])).join(", ");
  const stopped = hosts(({ facts }) => facts.programs.includes("dockerd") && !facts.isEngineActive);
  if (stopped) yield `Start Docker on ${stopped}.`;
  const restricted = hosts(({ facts }) => facts.forwardRestriction !== undefined);
  if (restricted)
    yield `Let ufw on ${restricted} allow the other nodes${plan.hasProxy ? ", and allow everybody to ports 80 and 443" : ""}.`;
  const open = hosts(({ facts }) => facts.firewall === "ufw" && facts.forwardRestriction === undefined);
  if (open)
    yield `Let ufw on ${open} allow the other nodes, and allow everybody to published ports${plan.hasProxy ? " and to ports 80 and 443" : ""}.`;
  const grouped = hosts(joinsGroup);
  if (grouped) yield `Add ${grouped} to the group tswarm-manager, which controls the cluster without sudo's password.`;
  const withSubnet = hosts(({ gatewaySubnet }) => gatewaySubnet !== undefined);
  if (withSubnet) yield `Give tswarm0 on ${withSubnet} the subnet ${options.gatewaySubnet}.`;
  if (plan.isNew) yield `Create a new cluster with ${counted(plan.managers, "manager")}.`;
  const added = hosts(({ advertise }) => advertise !== undefined);
  if (added && !plan.isNew) yield `Add ${added} to the cluster.`;
  const promoted = hosts(({ isPromoted }) => isPromoted);
  if (promoted && !plan.isNew) yield `Promote ${promoted}, so that the cluster has ${plan.managers} managers.`;
  if (plan.encrypts) yield "Encrypt the cluster's networks, because the hosts talk over public addresses.";
  if (!options.mayEncrypt) yield "Leave the networks unencrypted.";
  if (plan.loadBalancer !== "auto") yield `Use the load balancer ${plan.loadBalancer}.`;
  if (plan.addresses.length > 1) yield "Check the network between the nodes.";
  if (options.email !== undefined)
    yield `Enable the HTTPS proxy for ${options.email}. This accepts the terms of service of the CA, by default Let's Encrypt.`;
  else yield plan.hasProxy ? "Wait for the HTTPS proxy." : WITHOUT_PROXY;
}
