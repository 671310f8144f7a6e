/** Formats the plan of setup. Pure. */
import { counted } from "../../model/text/format.js";
import { problemsText, WIDTH } from "../hosts/problems.js";
import { type Column, renderTable, visible } from "../render/table.js";
import { wrap } from "../render/wrap.js";
import { PROGRAM_NAMES } from "./host-checks.js";
import { joinsGroup } from "./host-steps.js";
import type { HostPlan, SetupOptions, SetupPlan } from "./plan.js";

const COLUMNS: readonly Column<HostPlan>[] = [
  { title: "HOST", value: ({ facts }) => facts.label },
  { title: "ADDRESS", value: ({ address, isTranslated }) => (isTranslated ? `${address} (NAT)` : address) },
  { title: "ROLE", value: ({ isManager }) => (isManager ? "manager" : "worker") },
  { title: "INSTALL", value: (host) => missing(host).join(", ") || "nothing" },
];

function missing({ installsTswarm, programs }: HostPlan): string[] {
  return [...(installsTswarm ? ["tswarm"] : []), ...programs.map((program) => PROGRAM_NAMES[program]!)];
}

/** @param former the context that is the current one so far, if that is another */
export function planText(plan: SetupPlan, options: SetupOptions, context: string, former?: string): string {
  const on = (wanted: (host: HostPlan) => boolean, text: (names: string) => string) => {
    const names = plan.hosts.filter(wanted).map(({ facts }) => facts.label);
    return names.length > 0 ? [text(names.join(", "))] : [];
  };
  const steps = [
    ...on(
      ({ facts }) => facts.programs.includes("dockerd") && !facts.isEngineActive,
      (names) => `Start Docker on ${names}.`,
    ),
    ...on(
      ({ facts }) => facts.forwardRestriction !== undefined,
      (names) =>
        `Let ufw on ${names} admit the other nodes${plan.hasProxy ? ", and everybody to ports 80 and 443" : ""}.`,
    ),
    ...on(
      ({ facts }) => facts.firewall === "ufw" && facts.forwardRestriction === undefined,
      (names) =>
        `Let ufw on ${names} admit the other nodes, and everybody to published ports${plan.hasProxy ? " and to ports 80 and 443" : ""}.`,
    ),
    ...on(
      joinsGroup,
      (names) => `Add ${names} to the group tswarm-manager, which controls the cluster without sudo's password.`,
    ),
    ...on(
      ({ gatewaySubnet }) => gatewaySubnet !== undefined,
      (names) => `Give tswarm0 on ${names} the subnet ${options.gatewaySubnet}.`,
    ),
    ...(plan.isNew
      ? [`Create a new cluster with ${counted(plan.managers, "manager")}.`]
      : [
          ...on(
            ({ advertise }) => advertise !== undefined,
            (names) => `Add ${names} to the cluster.`,
          ),
          ...on(
            ({ isPromoted }) => isPromoted,
            (names) => `Promote ${names}, so that the cluster has ${plan.managers} managers.`,
          ),
        ]),
    ...(plan.encrypts ? ["Encrypt its networks, because the hosts talk over public addresses."] : []),
    ...(options.mayEncrypt ? [] : ["Leave the networks unencrypted."]),
    ...(plan.loadBalancer === "auto" ? [] : [`Use the load balancer ${plan.loadBalancer}.`]),
    ...(plan.addresses.length > 1 ? ["Check the network between the nodes."] : []),
    options.email !== undefined
      ? `Enable the HTTPS proxy for ${options.email}. This accepts the terms of service of the CA, by default Let's Encrypt.`
      : plan.hasProxy
        ? "Wait for the HTTPS proxy."
        : "Leave the HTTPS proxy off: --email ADDRESS enables it.",
    `Save the context ${context}, and make it the current one${former ? ` in place of ${former}` : ""}.`,
  ];
  const list = steps.flatMap((step) => wrap(`- ${visible(step)}`, WIDTH));
  const warnings = plan.warnings.length > 0 ? `\nWarnings:\n${problemsText(plan.warnings)}` : "";
  return `${renderTable(COLUMNS, plan.hosts)}\n${list.join("\n")}\n${warnings}`;
}
