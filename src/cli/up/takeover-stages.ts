import { shortReference } from "../../model/images/image-reference.js";
import { ANONYMOUS_NAME } from "../../model/volumes/unpinned-data.js";
import { containerOf } from "../../model/workload.js";
import { networkName } from "../../operations/objects.js";
import { listPins } from "../../operations/volumes/pins.js";
import type { Stack } from "../../rollout/stack.js";
import {
  networkLines,
  subnetsOf,
  withBridges,
  withSharedBridges,
  withSubnets,
} from "../../stacks/takeover/networks.js";
import { lostHostnames, pinnedVolumes, strandedData, type TakeoverPlan } from "../../stacks/takeover/plan.js";
import { recordSpec } from "../../stacks/takeover/record.js";
import { findContainers } from "../../stacks/takeover/steps.js";
import { confirmOnTerminal } from "../hosts/confirm.js";
import type { Invocation } from "../invocation.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import type { ProjectFacts } from "./observe.js";
import type { StageResult } from "./stage.js";

/** Keeps the subnets that Docker had chosen, also after `down`, and looks for bridges that are named as external. */
async function withNetworks(stack: Stack, { connection, networks, nodes, takeover }: ProjectFacts): Promise<Stack> {
  const { plan, stored, found } = takeover;
  const subnets = found && stored?.record.subnets?.byNetwork;
  if (!plan && !subnets && stack.external.networks.length === 0) return stack;
  const isMissing = stack.external.networks.some((name) => !networks.some((one) => networkName(one) === name));
  const facts = {
    networks,
    nodes,
    found: found ?? (isMissing ? (await findContainers(connection, stack.name)).found : []),
  };
  const shared = withSharedBridges(stack, facts);
  if (plan) return withBridges(plan, shared, facts);
  const ofFiles = subnetsOf(stack);
  const open = Object.entries(subnets ?? {}).filter(([name]) => !ofFiles[name]);
  return withSubnets(shared, Object.fromEntries(open), stored?.record.nodeId ?? "", facts);
}

/** The stage that gives a stack the networks of its containers, and lists the obstacles of a takeover. */
export async function checkTakeover(given: Stack, facts: ProjectFacts): Promise<StageResult> {
  const { connection, nodes } = facts;
  const { flags, args, terminal } = facts.invocation;
  const { plan } = facts.takeover;
  const stack = await withNetworks(given, facts);
  if (!plan) return { stack };
  const obstacles = [...(stack.obstacles ?? []), ...strandedData(plan, stack, (await listPins(connection)).pins)];
  obstacles.push(...lostHostnames(plan, stack, nodes));
  if (args.length > 0)
    obstacles.push("a takeover from docker compose replaces all containers; leave out the names of services");
  if (flags.detach)
    obstacles.push(
      "a takeover from docker compose has to wait for the stack, so that it can restore the containers if the stack fails; leave out --no-wait",
    );
  if (flags.resolveImage === "always")
    obstacles.push("a takeover from docker compose keeps the containers' images; leave out --resolve-image");
  if (flags.pull === "always")
    obstacles.push("a takeover from docker compose keeps the containers' images; leave out --pull");
  if (!(plan.isBegun || flags.takeOver || flags.dryRun || terminal.input.isTerminal)) {
    obstacles.push(
      `docker compose manages ${stack.name} on node ${plan.node}; add --take-over to replace its containers and keep their data; to deploy a separate copy, choose another --project-name`,
    );
  }
  return { stack: { ...stack, obstacles, takeover: recordSpec(stack.name, plan.record) } };
}

/** The stage that names the pins which a takeover makes before it stops the containers, and asks for consent. */
export function offerTakeover(stack: Stack, { invocation, takeover: { plan } }: ProjectFacts): StageResult {
  if (!plan) return { stack };
  return {
    // The warnings are shown before the question.
    stack: { ...stack, warnings: [] },
    pins: pinnedVolumes(stack.services).map((name) => ({ name, nodeId: plan.nodeId })),
    explain: () => confirmTakeover(invocation, plan, stack),
  };
}

/** Shows the plan, and the stack's warnings. @throws CommandError unless the user agrees */
async function confirmTakeover(invocation: Invocation, plan: TakeoverPlan, stack: Stack): Promise<void> {
  const { flags, terminal } = invocation;
  const asks = !(plan.isBegun || flags.takeOver || flags.dryRun);
  if (asks || !flags.quiet)
    for (const line of planLines(plan, networkLines(plan, stack))) terminal.writeError(`${visible(line)}\n`);
  printWarnings(terminal, [...stack.warnings, ...plan.warnings]);
  if (asks) await confirmOnTerminal(invocation);
}

function planLines(
  { stack, node, containers, isBegun }: TakeoverPlan,
  ofNetworks: readonly string[],
): readonly string[] {
  const ofContainers = containers.flatMap(({ name, service, isRunning, mounts }) => {
    const image = containerOf(stack.services.find((one) => one.name === service)?.spec.task)?.image;
    if (image === undefined) return `  ${name} stays stopped: the files have no service ${service}`;
    const data = mounts
      .filter(({ isWritable }) => isWritable)
      .map(
        ({ source, target }) =>
          `    ${target} stays in ${ANONYMOUS_NAME.test(source) ? "its anonymous volume" : source}`,
      );
    return [
      `  ${name} ${isRunning ? "will stop" : "is stopped"}; a task will run ${shortReference(image)}`,
      ...data.sort(),
    ];
  });
  return [
    `${isBegun ? "unfinished takeover" : "takeover"} of ${stack.name} from docker compose on node ${node}:`,
    ...ofContainers,
    ...ofNetworks,
    "if the stack does not come up, the containers are restored",
  ];
}
