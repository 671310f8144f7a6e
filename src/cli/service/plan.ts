import { PlannerService, type PlanUpdateResponse } from "../../api/generated/tswarm/v1/planner.js";
import { isScheduled } from "../../model/schedules/labels.js";
import { hasTags, previewImages } from "../../operations/image/service-writes.js";
import { findService, serviceName } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError } from "../failure.js";
import type { Action } from "../invocation.js";
import { type NameOf, namesOf } from "../names.js";
import { printJson } from "../render/list.js";
import { renderTable } from "../render/table.js";
import { updateText } from "./describe.js";
import { findForUpdate } from "./find-references.js";
import { resolveFor, warnOfImages } from "./image-warnings.js";
import { readNewCommand, refuseImageAsArgument } from "./misplaced-image.js";
import { addChangeFlags, addForceFlag, readServiceUpdate } from "./spec/update.js";
import { warnOfVolumes } from "./volume-warnings.js";

/** Implements `tsctl service plan SERVICE`. */
export const planService: Action = async (invocation) => {
  const [name = ""] = invocation.args;
  const command = readNewCommand(invocation);
  const update = readServiceUpdate(invocation.flags, command, invocation.terminal.env);
  const connection = await invocation.connect();
  const service = await findService(connection, name);
  refuseImageAsArgument(service, command);
  if (service.spec === undefined) throw new CommandError(`service ${service.id} has no spec to update`);
  const found = await findForUpdate(invocation, connection, service, update);
  const asked = update.apply(service.spec, found);
  const write = { serviceId: service.id, serviceVersion: undefined, spec: asked, resolve: resolveFor(update.image) };
  const [report] = (hasTags(asked) && (await previewImages(connection, [write]))) || [];
  if (report?.refusal) throw new CommandError(report.refusal);
  warnOfImages(invocation, report, found.image);
  // A tag that stands for another image replaces all tasks, as a forced update does.
  const spec = report?.changes.length
    ? { ...asked, task: { ...asked.task!, forceUpdate: asked.task!.forceUpdate + 1 } }
    : asked;
  const warnings = await warnOfVolumes(invocation, connection, { current: service, spec });
  const plan = await connection.call(PlannerService.planUpdate, { serviceId: service.id, spec });
  const nodeOf = await namesOf(
    invocation,
    connection,
    "node",
    plan.nodes.map(({ nodeId }) => nodeId),
  );
  if (invocation.settings.format === "json") printJson(invocation, { ...planJson(plan, nodeOf), warnings });
  else invocation.terminal.write(planText(serviceName(service), plan, updateText(spec.update), nodeOf));
  if (isScheduled({ ...service, spec, previousSpec: service.spec })) {
    invocation.terminal.writeError(
      "the update does not start this scheduled job; the plan shows what its next run will use\n",
    );
  }
};

/** Defines `tsctl service plan` and its flags. */
export const SERVICE_PLAN_COMMAND: CommandDefinition = {
  configure(command) {
    addForceFlag(command, "Preview a forced update, which replaces all tasks");
    addChangeFlags(command);
  },
  helpText: "\nExample:\n  tsctl service plan web --replicas 50 --constraint-add node.labels.disk==ssd",
  run: planService,
};

function planJson({ replaced, kept, removed, nodes, unplaced, reason }: PlanUpdateResponse, nodeOf: NameOf) {
  const places = nodes.map(({ nodeId, tasks }) => ({ nodeId, node: nodeOf(nodeId), tasks }));
  return { replaced, kept, removed, nodes: places, unplaced, reason };
}

/** Describes the plan. @param policy how updates proceed; empty when the cluster's defaults apply */
function planText(name: string, plan: PlanUpdateResponse, policy: string, nodeOf: NameOf): string {
  const { replaced, kept, removed, nodes, unplaced, reason } = plan;
  const how = replaced > 0 && policy !== "" ? ` (${policy})` : "";
  let text = `${name}: ${kept} unchanged, ${replaced} replaced${how}, ${removed} removed\n`;
  if (nodes.length > 0) {
    const columns = [
      { title: "NODE", value: ({ nodeId }: { nodeId: string }) => nodeOf(nodeId) },
      { title: "NEW TASKS", value: ({ tasks }: { tasks: number }) => String(tasks) },
    ];
    text += renderTable(columns, nodes);
  }
  return unplaced > 0 ? `${text}${unplaced} cannot be scheduled: ${reason}\n` : text;
}
