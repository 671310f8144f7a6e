/** Rule 1: a database has one writer, and never starts empty while its data exists. */
import type { RuleMaker } from "../journal.js";

export const dataRule: RuleMaker = ({ running, acts }, broken) => {
  /** The host that has each volume's data; undefined once it was pruned. */
  const holders = new Map<string, string | undefined>();
  return {
    started(process) {
      if (!process.volume) return;
      const { name, isEmpty } = process.volume;
      if ([...running].some((other) => other !== process && other.volume?.name === name))
        broken(`two writers: ${name}`);
      if (isEmpty && holders.get(name))
        broken(`an empty start: ${name} is on ${holders.get(name)}, not on ${process.host}`);
      const isAsked = acts.some(({ step, app }) => step.kind === "deploy" && name.endsWith(`_${app.volume}`));
      if (isEmpty && holders.has(name) && !isAsked) broken(`an empty start that no file asks for: ${name} was pruned`);
      holders.set(name, process.host);
    },
    volumeRemoved(name, host) {
      if (holders.get(name) === host) holders.set(name, undefined);
    },
  };
};
