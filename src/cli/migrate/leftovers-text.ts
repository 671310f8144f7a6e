/** Describes what remains of tswarm on services after the way back. The module is pure. */
import type { Leftover } from "../../migrate/leftovers.js";
import { indented } from "./findings-text.js";

/** Returns paragraphs that end with a line break. Each command has one flag per line, so that it fits the terminal and can be pasted. */
export function leftoverTexts(leftovers: readonly Leftover[], width: number): readonly string[] {
  if (leftovers.length === 0) return [];
  const sentences = [
    "These services still have constraints or labels that tswarm has added. Docker ignores the labels.",
    leftovers.some(({ constraints }) => constraints.length > 0) &&
      "A constraint keeps a service on the host that has its volume. Without the constraint, Docker may start the service elsewhere with an empty volume.",
    leftovers.some(({ containerLabels }) => containerLabels.length > 0) &&
      "Removing a container label restarts the tasks.",
    "To remove the constraints and labels, run on a manager:",
  ];
  return [
    indented("", sentences.filter((one) => one).join(" "), width).join("\n"),
    ...leftovers.map(({ command }) => `  ${command.replaceAll(" --", " \\\n    --")}`),
  ].map((text) => `${text}\n`);
}
