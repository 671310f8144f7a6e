/** Implements `tsctl config`, which asks no cluster. */
import { writeFileSync } from "node:fs";
import { Refusal } from "../../rollout/checks/refusal.js";
import { inStartOrder } from "../../rollout/plan/plan.js";
import { IMAGE_LABEL, type Stack } from "../../rollout/stack.js";
import { loadStack } from "../../stacks/compose/load.js";
import { readStackFiles } from "../../stacks/compose/request.js";
import { ComposeWarnings } from "../../stacks/compose/warnings.js";
import { fileText, mergedFile } from "../../stacks/merged-file.js";
import { usedContent, usedNames } from "../../stacks/project/used-content.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { readOrRefuse } from "../stack/files.js";
import type { ComposeProject } from "./project.js";
import { searchProject } from "./project-flags.js";
import { selectServices, withProfilesOf } from "./selection.js";

type Sections = Readonly<Record<string, Readonly<Record<string, Readonly<Record<string, unknown>>>> | undefined>>;

const LISTS: Readonly<Record<string, (stack: Stack, content: Sections, project: ComposeProject) => readonly string[]>> =
  {
    "--services": ({ services }) => services.map(({ name }) => name),
    "--images": ({ services }) => services.flatMap(({ spec }) => spec.annotations?.labels[IMAGE_LABEL] ?? []),
    "--volumes": (_, { volumes }) => Object.keys(volumes ?? {}),
    "--networks": (_, { services }) => Object.values(services ?? {}).flatMap((one) => usedNames(one, "networks")),
    "--profiles": (_stack, _content, project) =>
      (readStackFiles(project, new ComposeWarnings()).root.get("services")?.entries() ?? [])
        .flatMap(([, service]) => service.get("profiles")?.texts("orOne") ?? [])
        .sort(),
  };

export const showConfig: Action = async (invocation) => {
  const { terminal, settings, args } = invocation;
  const flags = new FlagReader(invocation.flags);
  const [list, ...others] = Object.keys(LISTS).filter((flag) => flags.isSet(flag));
  flags.refuse(others, `cannot be combined with ${list}`);
  if (flags.isSet("--quiet")) flags.refuse(["--output"], "cannot be combined with --quiet");
  const output = flags.value("--output", nonEmpty);
  const found = await searchProject(invocation);
  if (!found) {
    throw new UsageError(
      args.length > 0
        ? `unknown command '${args[0]}', and there is no Compose project here; see tsctl config --help`
        : 'there is no Compose project here; go to the project\'s folder, or add -f FILE; to list swarm configs, run "tsctl config ls"',
    );
  }
  const text = readOrRefuse(() => {
    const project = withProfilesOf(args, found);
    const stack = selectServices(loadStack({ ...project, readsBuilds: true }), args, new FlagReader({}));
    inStartOrder(stack.services);
    // Whoever only checks the files goes by the exit status.
    if (flags.isSet("--quiet") && stack.obstacles?.length) throw new Refusal(stack.obstacles);
    const refusals = (stack.obstacles ?? []).map((obstacle) => `"tsctl up" would refuse this: ${obstacle}`);
    printWarnings(terminal, [...project.warnings, ...stack.warnings, ...refusals]);
    const content = usedContent(
      mergedFile(project),
      stack.services.map(({ name }) => name),
    );
    const names = list && [...new Set(LISTS[list]!(stack, content as Sections, project))];
    if (settings.format === "json") return `${JSON.stringify(names ?? content, null, 2)}\n`;
    return names ? names.map((name) => `${visible(name)}\n`).join("") : fileText(content);
  });
  if (output !== undefined) writePrivately(output, text);
  else if (!flags.isSet("--quiet")) terminal.write(text);
};

/** The files may have passwords. @throws CommandError */
function writePrivately(path: string, text: string): void {
  try {
    writeFileSync(path, text, { mode: 0o600 });
  } catch (error) {
    throw new CommandError(`--output: cannot write ${path}: ${(error as NodeJS.ErrnoException).code}`);
  }
}
