/** Names the mounted files that differ from the tasks', for the commands that apply them under Compose but not here. */
import type { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { hasProjectFiles } from "../../model/stacks/project-files.js";
import { tsctl } from "../../model/text/shell-quote.js";
import { containerOf } from "../../model/workload.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError, unlessFailed } from "../../operations/failure.js";
import { findNode, listServices, SELF } from "../../operations/objects.js";
import { readStackRecord } from "../../operations/stack-record.js";
import { nameOf, readLiveObjects } from "../../rollout/plan/live-stack.js";
import { formerFiles } from "../../stacks/checkout/former-files.js";
import { loadStack } from "../../stacks/compose/load.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { openCheckout } from "../../stacks/project/checkout.js";
import { nameIn } from "../../stacks/project/conflicts.js";
import { differingFiles } from "../../stacks/project/differing-files.js";
import { precedentOf, readEarlier } from "../../stacks/project/earlier-mounts.js";
import { compareWithNode } from "../../stacks/project/node-files.js";
import { observeCluster } from "../../stacks/project/observe.js";
import { findUses } from "../../stacks/project/path-uses.js";
import { planFolder } from "../../stacks/project/plan.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { isThisNode } from "../settings.js";
import type { ComposeProject } from "./project.js";
import { searchProject } from "./project-flags.js";
import { loadableProject } from "./stored-variables.js";

/** What the tasks run, by the full names of their services. */
export type RunningSpecs = ReadonlyMap<string, TaskSpec | undefined>;

/** The flags without which `up` would read another project. */
const PROJECT_FLAGS = ["--project-name", "--project-directory"];
const PROJECT_LISTS = ["--env-file", "--profile"];

/** Says nothing outside of the stack's folder. A comparison that fails does not fail the command. */
export async function tellOfEditedFiles(invocation: Invocation, stack: string, running: RunningSpecs): Promise<void> {
  const { terminal } = invocation;
  const containers = [...running.values()].flatMap((spec) => containerOf(spec) ?? []);
  const mountsFiles = containers.some(
    (one) => hasProjectFiles(one) || one.mounts.length + one.secrets.length + one.configs.length > 0,
  );
  const found = mountsFiles ? await unlessFailed(searchProject(invocation)) : undefined;
  if (found?.name !== stack) return;
  try {
    const connection = await invocation.connect();
    // The tasks have the mounts of the files that `up` has read, which nobody repeats for a restart.
    const { files, lacking, projectDirectory } = formerFiles(
      found,
      (await readStackRecord(connection, stack)).record.checkout,
    );
    const project = lacking.length > 0 ? { ...found, files, projectDirectory } : found;
    const edited = await findEdited(invocation, connection, await loadableProject(connection, project), running);
    if (edited.size === 0) return;
    printWarnings(
      terminal,
      [...edited].map(
        ([name, paths]) =>
          `${name} does not have your local changes to ${shortList(paths)}, because this command does not deploy files`,
      ),
    );
    const command = upCommand(new FlagReader(invocation.flags), lacking.length > 0 ? files : undefined);
    terminal.writeError(`  To apply your files:  ${visible(command)}\n`);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    printWarnings(terminal, [
      `cannot check whether you have edited files since the last deployment; ${error.message}; this command does not apply such edits; to apply them, run "tsctl up"`,
    ]);
  }
}

/** @returns the paths, by the names of the services in the files @throws ClientError */
async function findEdited(
  { terminal, settings }: Invocation,
  connection: Connection,
  project: ComposeProject,
  running: RunningSpecs,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const services = (await listServices(connection)).filter((one) => stackOf(one) === project.name);
  const load = (profiles: readonly string[]) => loadStack({ ...project, profiles, readsBuilds: false });
  const active = load(project.profiles);
  const loaded = active.inactive?.some((name) => running.has(name)) ? load(["*"]) : active;
  const checkout = openCheckout(project.projectDirectory, terminal.env);
  const earlier = await readEarlier(connection, (await readStackRecord(connection, loaded.name)).record, services);
  const { uses } = findUses(loaded, checkout, project.projectDirectory, precedentOf(earlier, undefined));
  if (uses.length === 0 && !loaded.payloadSources?.length) return new Map();
  const ownNodeId = isThisNode(settings.socket) ? (await unlessFailed(findNode(connection, SELF)))?.id : undefined;
  const facts = await observeCluster(connection, loaded, uses, { ownNodeId }, earlier);
  const plan = planFolder(loaded, { checkout, facts, uses, decisions: new Map(), keeps: [], ownNodeId });
  const live = await readLiveObjects(connection, plan.stack);
  // The tasks read a path that stays on its node from there, and this checkout may be another folder.
  const elsewhere = plan.followed.filter(({ isInPlace, mountsCheckout }) => isInPlace && !mountsCheckout);
  const compared = await Promise.all(elsewhere.map((one) => compareWithNode(connection, loaded.name, one)));
  const edited = new Map<string, readonly string[]>();
  for (const service of plan.stack.services) {
    const [wanted, present] = [containerOf(service.spec.task), containerOf(running.get(nameOf(service)))];
    if (!wanted || !present) continue;
    const onNodes = compared
      .filter(({ followed }) =>
        plan.uses.some((use) => use.service.name === service.name && use.name === followed.use.name),
      )
      .flatMap(({ followed, conflicts }) => conflicts.map((path) => nameIn(followed, path)));
    const paths = new Set([...differingFiles(wanted, present, plan.stack, live, checkout), ...onNodes]);
    if (paths.size > 0) edited.set(service.name, [...paths].sort());
  }
  return edited;
}

function upCommand(flags: FlagReader, files: readonly string[] = flags.values("--file", nonEmpty)): string {
  return tsctl(
    "up",
    ...files.flatMap((file) => ["-f", file]),
    ...PROJECT_FLAGS.flatMap((flag) => (flags.has(flag) ? [flag, flags.value(flag, nonEmpty)!] : [])),
    ...PROJECT_LISTS.flatMap((flag) => flags.values(flag, nonEmpty).flatMap((value) => [flag, value])),
  );
}
