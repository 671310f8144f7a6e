/** Rule 2, second part: with start-first, a good task serves throughout wherever tasks may overlap. */
import { canRun, variableOf } from "../application.js";
import type { RuleMaker } from "../journal.js";

export const servingRule: RuleMaker = ({ running, acts, wasDisturbed }, broken) => {
  /** The ids of the services that served at the last rest, by their names. */
  let serving = new Map<string, string>();
  const gaps = new Set<string>();
  /** A task that crashes only after it was healthy has taken over by then. */
  const deceived = new Set<string>();
  const serves = (name: string): boolean =>
    [...running].some(({ service, role, version }) => service === name && role === "web" && canRun(version));
  return {
    started({ service, version }) {
      if (version.endsWith("crashing")) deceived.add(service);
    },
    ended({ service, role, version, host }) {
      if (role !== "web" || !canRun(version) || serves(service)) return;
      // A drain stops tasks first, whatever the order of updates is.
      if (wasDisturbed(host) || deceived.has(service)) serving.delete(service);
      else if (serving.has(service)) gaps.add(serving.get(service)!);
    },
    rested(services) {
      const gap = services.find(({ id }) => gaps.has(id));
      if (gap && acts[0]?.app.order === "start-first") broken(`no good task served: ${gap.spec?.annotations?.name}`);
      const lasting = services.filter(({ spec }) => spec?.mode?.$case === "replicated");
      serving = new Map(
        lasting
          .map(({ id, spec }) => [variableOf(spec?.task, "SERVICE"), id] as const)
          .filter(([name]) => serves(name)),
      );
      gaps.clear();
      deceived.clear();
    },
  };
};
