import type { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { withoutArguments } from "../../model/secrets/hidden-arguments.js";
import { readWorkload } from "../../model/workload.js";
import { imageCell, narrowImage } from "../render/image-cell.js";
import { cutTo, visible } from "../render/table.js";

/** Fewer cells would rarely show more of a command than its interpreter. */
const MIN_COMMAND_CELLS = 24;

/** Describes in one line what a task runs: a program, or an image with its digest. */
export function runtimeText(task: TaskSpec | undefined): string {
  const workload = readWorkload(task);
  if (workload.kind === "process") return withoutArguments(workload.spec.command).join(" ");
  return workload.kind === "container" ? workload.spec.image : workload.runtime;
}

/** Describes what a task runs for a table cell, with a digest as short as an id, or none when it does not fit. */
export function runtimeCell(task: TaskSpec | undefined, cells: number): string {
  const text = visible(runtimeText(task));
  return readWorkload(task).kind === "container" ? imageCell(text, cells) : cutTo(text, cells);
}

/** Describes what a task runs for a narrow screen, where a command first loses the folders of its absolute paths. */
export function narrowRuntime(task: TaskSpec | undefined, cells: number): string {
  const text = visible(runtimeText(task));
  if (readWorkload(task).kind === "container") return narrowImage(text, cells);
  if (text.length <= cells) return text;
  return cutTo(text.replace(/(?<=^| )\/\S*\/(?=\S)/g, ""), Math.max(cells, MIN_COMMAND_CELLS));
}
