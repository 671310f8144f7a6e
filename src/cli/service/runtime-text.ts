import type { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { readWorkload } from "../../model/workload.js";
import { imageCell } from "../render/image-cell.js";
import { cutTo, visible } from "../render/table.js";
import { quote } from "../values/shell-words.js";

/** Describes in one line what a task runs: a command, or an image with its digest. */
export function runtimeText(task: TaskSpec | undefined): string {
  const workload = readWorkload(task);
  if (workload.kind === "process") return workload.spec.command.map(quote).join(" ");
  return workload.kind === "container" ? workload.spec.image : workload.runtime;
}

/** Describes what a task runs for a table cell, with a digest as short as an id, or none when it does not fit. */
export function runtimeCell(task: TaskSpec | undefined, cells: number): string {
  const text = visible(runtimeText(task));
  return readWorkload(task).kind === "container" ? imageCell(text, cells) : cutTo(text, cells);
}
