/** Refuses an `up` that lacks a Compose file of the last one, as when `-f compose.prod.yaml` is forgotten. */
import type { RecordEdit, RecordEdits } from "../../model/stacks/stack-record.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { type LiveObjects, nameOf } from "../../rollout/plan/live-stack.js";
import { planDeployment } from "../../rollout/plan/plan.js";
import type { Stack } from "../../rollout/stack.js";
import { loadStack } from "../../stacks/compose/load.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { type FileEffect, fileEffects, plannedEffects } from "../../stacks/deploy/file-effects.js";
import { readFileNames, withFileNames } from "../../stacks/project/file-names.js";
import { DetailedError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";
import { commandWithFiles, formerFiles, recordOf } from "./former-files.js";
import type { ComposeProject } from "./project.js";

const MAX_SERVICES = 8;

/** @param stack as it will be deployed @throws ClientError */
export async function refuseForgottenFiles(
  { terminal, typed, args, flags: values }: Invocation,
  connection: Connection,
  project: ComposeProject,
  { stack, live, verb }: { readonly stack: Stack; readonly live: LiveObjects; readonly verb: "up" | "run" },
): Promise<RecordEdits> {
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
  const effectsWith = (profiles: readonly string[]): readonly FileEffect[] | ClientError => {
    const load = (request: ComposeProject): Stack =>
      loadStack({ ...request, profiles, readsBuilds: !flags.has("--no-build") });
    try {
      return fileEffects(load(whole), load(project));
    } catch (error) {
      if (error instanceof ClientError) return error;
      throw error;
    }
  };

  const differs = lacking.length > 0 || former.isReordered;
  if (differs && !isAccepted) {
    const effects = effectsWith(project.profiles);
    const scope = { isWhole, prunes: flags.isSet("--prune") || flags.isSet("--remove-orphans") };
    const plan = planDeployment(stack, live, new Map());
    const planned =
      effects instanceof ClientError ? effects : plannedEffects(effects, plan, scope, live.services.map(nameOf));
    if (mayMatter(planned)) throw refusal(lacking, planned, commandWithFiles(typed, verb, named, files));
  }
  if (absent.length > 0 && !isAccepted)
    printWarnings(terminal, [
      `the last "tsctl up" also read ${shortList(absent)}, which this checkout does not have; this deployment leaves out the settings of ${absent.length === 1 ? "that file" : "these files"}`,
    ]);

  // A file is remembered for as long as it matters to a service that this command leaves alone.
  const keeps = differs && (!isWhole || (!isAccepted && mayMatter(effectsWith(["*"]))));
  const write: RecordEdit = (record) =>
    verb === "up" || !recorded ? withFileNames(record, recordOf(keeps ? whole : project)) : record;
  // A deployment that is undone still has the settings of the former files.
  const forgets = absent.length > 0 || (differs && !keeps);
  return { atBegin: forgets ? undefined : write, afterSuccess: write };
}

function mayMatter(effects: readonly FileEffect[] | ClientError): boolean {
  return effects instanceof ClientError || effects.length > 0;
}

/**
 * @param lacking empty if only the order of the files differs
 * @param effects an error if the project cannot be read with the files
 */
function refusal(
  lacking: readonly string[],
  effects: readonly FileEffect[] | ClientError,
  command: string,
): ClientError {
  const [names, them] = [shortList(lacking), lacking.length === 1 ? "that file" : "these files"];
  const [fact, former, present, label] =
    lacking.length > 0
      ? [`${names}, but this command leaves ${them} out`, `with ${them}`, `without ${them}`, "To use all files"]
      : [
          "the Compose files in a different order than this command does",
          "in the former order",
          "in the new order",
          "To use the former order",
        ];
  const message = `nothing was changed: the last "tsctl up" read ${fact}`;
  const accept = `To continue ${present}, add --accept-defaults.`;
  if (!(effects instanceof ClientError))
    return new DetailedError(message, [...effectLines(effects), accept], [[label, command]]);
  const errorLines = effects.message.split("\n").map((line) => `  ${line}`);
  return new DetailedError(
    message,
    [accept, `To continue ${former}, first fix this error:`, ...errorLines],
    [["Then run", command]],
  );
}

function effectLines(effects: readonly FileEffect[]): readonly string[] {
  const more = effects.length - MAX_SERVICES;
  return [
    ...effects.slice(0, MAX_SERVICES).map(effectText),
    ...(more > 0 ? [`Other services that would change: ${more}.`] : []),
  ];
}

function effectText({ service, kind, fields }: FileEffect): string {
  if (kind === "changed") return `These settings of service ${service} would change: ${shortList(fields)}.`;
  if (kind === "added") return `Service ${service} would be deployed, although the earlier files left it out.`;
  return `Service ${service} would not run, although the earlier files included it.`;
}
