import { buildCommandTree, loadCommands } from "../command-tree.js";
import type { Action } from "../invocation.js";
import { bashScript } from "./bash.js";
import { fishScript } from "./fish.js";
import { completionModel } from "./model.js";
import { zshScript } from "./zsh.js";

/** The generator of the completion script for each shell. */
export const SCRIPTS = { bash: bashScript, zsh: zshScript, fish: fishScript } as const;

/** Implements `tsctl completion bash|zsh|fish`. */
export function printCompletion(shell: keyof typeof SCRIPTS): Action {
  return async ({ terminal }) => {
    const program = buildCommandTree(async () => undefined, await loadCommands());
    terminal.write(SCRIPTS[shell](completionModel(program)));
  };
}
