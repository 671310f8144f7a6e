/** Refuses an `up` that lacks a Compose file of the last one, as when `-f compose.prod.yaml` is forgotten. */
import { attempt } from "../../async/attempt.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { type LiveObjects, nameOf } from "../../rollout/plan/live-stack.js";
import { planDeployment } from "../../rollout/plan/plan.js";
import type { Stack } from "../../rollout/stack.js";
import { loadStack } from "../../stacks/compose/load.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { type FileEffect, fileEffects, plannedEffects } from "../../stacks/deploy/file-effects.js";
import { readFileNames, rememberFileNames } from "../../stacks/project/file-names.js";
import { DetailedError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";
import { commandWithFiles, formerFiles, recordOf } from "./former-files.js";
import type { ComposeProject } from "./project.js";

export interface FileMemory {
  /** Stores the files before the services are written, unless that would forget one. */
  remember(): Promise<void>;
  /** Stores them after a deployment has succeeded. One that is undone still has the settings of the former files. */
  settle(): Promise<void>;
}

const MAX_SERVICES = 8;

/** @param stack as it will be deployed @throws ClientError */
export async function refuseForgottenFiles(
  { terminal, typed, args, flags: values }: Invocation,
  connection: Connection,
  project: ComposeProject,
  { stack, live, verb }: { readonly stack: Stack; readonly live: LiveObjects; readonly verb: "up" | "run" },
): Promise<FileMemory> {
  const flags = new FlagReader(values);
  const recorded = await readFileNames(connection, stack.name);
  const former = formerFiles(project, recorded);
  const { lacking, absent } = former;
  const isAccepted = flags.isSet("--accept-defaults");
  const isWhole = args.length === 0;
  const named = flags.values("--file", nonEmpty);
  // An override file that Compose reads by default is usually meant for development, so only named files are added.
  const isExtended = named.length > 0 && former.files[0] !== lacking[0];
  const files = isExtended ? [...former.files, ...former.added] : former.files;
  const whole = { ...project, files, projectDirectory: former.projectDirectory };
  const effectsWith = (profiles: readonly string[]): readonly FileEffect[] | undefined => {
    const load = (request: ComposeProject): Stack =>
      loadStack({ ...request, profiles, readsBuilds: !flags.has("--no-build") });
    return attempt(() => fileEffects(load(whole), load(project)), ClientError);
  };

  const differs = lacking.length > 0 || former.isReordered;
  if (differs && !isAccepted) {
    const effects = effectsWith(project.profiles);
    const scope = { isWhole, prunes: flags.isSet("--prune") || flags.isSet("--remove-orphans") };
    const plan = planDeployment(stack, live, new Map());
    const planned = effects && plannedEffects(effects, plan, scope, live.services.map(nameOf));
    if (planned?.length !== 0) throw refusal(lacking, planned, commandWithFiles(typed, verb, named, files));
  }
  if (absent.length > 0 && !isAccepted)
    printWarnings(terminal, [
      `the last "tsctl up" also read ${shortList(absent)}, which this checkout does not have; this deployment leaves out the settings of ${absent.length === 1 ? "that file" : "these files"}`,
    ]);

  // A file is remembered for as long as it matters to a service that this command leaves alone.
  const keeps = differs && (!isWhole || (!isAccepted && effectsWith(["*"])?.length !== 0));
  const write = async (): Promise<void> => {
    if (verb === "up" || !recorded) await rememberFileNames(connection, stack.name, recordOf(keeps ? whole : project));
  };
  const forgets = absent.length > 0 || (differs && !keeps);
  return { remember: async () => (forgets ? undefined : write()), settle: write };
}

/**
 * @param lacking empty if only the order of the files differs
 * @param effects undefined if the project cannot be read with the files
 */
function refusal(lacking: readonly string[], effects: readonly FileEffect[] | undefined, command: string): ClientError {
  const [names, them] = [shortList(lacking), lacking.length === 1 ? "that file" : "these files"];
  const lines = effects?.slice(0, MAX_SERVICES).map(effectText) ?? [];
  const more = (effects?.length ?? 0) - lines.length;
  const [fact, intent, label] =
    lacking.length > 0
      ? [`${names}, but this command leaves ${them} out`, `go on without ${them}`, "To use all files"]
      : [
          "the Compose files in a different order than this command does",
          "change the order",
          "To use the former order",
        ];
  return new DetailedError(
    `nothing was changed: the last "tsctl up" read ${fact}`,
    [
      ...(effects
        ? lines
        : [
            `tsctl cannot show which settings would change, because the project has an error when it is read ${lacking.length > 0 ? `together with ${them}` : "in the former order"}.`,
            "The command below shows that error, which you have to fix first.",
          ]),
      ...(more > 0 ? [`Other services that would change: ${more}.`] : []),
      `If you mean to ${intent}, add --accept-defaults.`,
    ],
    [[label, command]],
  );
}

function effectText({ service, kind, fields }: FileEffect): string {
  if (kind === "changed") return `These settings of service ${service} would change: ${shortList(fields)}.`;
  return `Service ${service} would ${kind === "added" ? "be deployed" : "not run"}.`;
}
