/** Says whether a checkout is the deployed one. The module is pure. */
import type { CommitHistory, DeployedCheckout, DeployedFile } from "../../api/generated/tswarm/v1/checkout.js";
import type { ReplacedValue } from "../../api/generated/tswarm/v1/replaced_values.js";
import { type GitState, shortId } from "./git-history.js";
import { BUILD, IMAGE, type Intent, type ServiceChange, type Settings } from "./settings.js";
import type { ValueSource } from "./value-sources.js";

export interface ObservedCheckout {
  readonly git: GitState | undefined;
  readonly files: ObservedFiles;
  /** The variables that the files use, with and without a value. */
  readonly setVariables: readonly string[];
  readonly missingVariables: readonly string[];
  /** Those of the missing variables that may matter. */
  readonly missing: readonly MissingVariable[];
  /** The services that read a `.env` which is absent, each with the variables that it loses for that reason. */
  readonly withoutDotenv: Settings;
  /** The values of untracked files that somebody else has replaced, and that the deployment would bring back. */
  readonly outdated: readonly OutdatedValue[];
  readonly isImagesOnly: boolean;
}

export interface ObservedFiles {
  /** The files of this command, as the record would have them. */
  readonly present: readonly DeployedFile[];
  readonly folder: string;
  readonly findings: readonly FileFinding[];
}

export interface FileFinding {
  readonly kind: "left-out-files" | "reordered-files" | "new-override" | "absent-file";
  /** The files that it is about, from the working directory. */
  readonly names: readonly string[];
  /** The files that a command would have to name to avoid it. */
  readonly files: readonly string[];
  /** What depends on it; undefined if that is unknown. */
  readonly settings: Settings | undefined;
  /** Why the project cannot be read with `files`. */
  readonly error?: string;
}

export interface MissingVariable {
  readonly name: string;
  /** "empty" stands for its uses without a default under `stack deploy`, "image" for those in images and builds. */
  readonly use: "setting" | "empty" | "image";
  /** What depends on it; undefined if that is unknown. */
  readonly settings: Settings | undefined;
}

export type OutdatedValue = ValueSource & Pick<ReplacedValue, "author" | "time">;

export interface Deployed {
  readonly checkout: DeployedCheckout | undefined;
  /** The variables that have had a value in the stack; undefined if nobody has recorded them. */
  readonly variables: readonly string[] | undefined;
  /** Those that were set when `up` last changed a service, by its name. */
  readonly variablesOfServices: ReadonlyMap<string, readonly string[]>;
}

export interface FileEffect {
  readonly service: string;
  readonly kind: "changed" | "added" | "left-out";
  readonly fields: readonly string[];
}

export type Difference =
  | { readonly kind: "other-repository"; readonly deployed: string }
  | { readonly kind: "behind"; readonly commit: string; readonly deployed: string; readonly count: number | undefined }
  | (FileFinding & { readonly effects: readonly FileEffect[] })
  | {
      readonly kind: "lost-variable" | "empty-variable" | "unrecorded-variable";
      readonly name: string;
      readonly settings: Settings;
    }
  | { readonly kind: "absent-dotenv"; readonly service: string; readonly names: readonly string[] }
  | { readonly kind: "outdated-values"; readonly values: readonly OutdatedValue[] };

/** Returns the differences that would change what runs, the most basic one first. */
export function compareCheckout(observed: ObservedCheckout, deployed: Deployed, intent: Intent): readonly Difference[] {
  const differences: Difference[] = [...historyDifferences(observed.git, deployed.checkout?.history)];
  for (const finding of observed.files.findings) {
    const effects = effectsOf(finding, intent, observed.isImagesOnly);
    if (effects.length > 0 || finding.error !== undefined) differences.push({ ...finding, effects });
  }
  differences.push(...variableDifferences(observed, deployed, intent));
  for (const [service, names] of observed.withoutDotenv) {
    if (names.length > 0) differences.push({ kind: "absent-dotenv", service, names });
  }
  if (observed.outdated.length > 0) differences.push({ kind: "outdated-values", values: observed.outdated });
  return differences;
}

export function historyDifferences(
  git: GitState | undefined,
  deployed: CommitHistory | undefined,
): readonly Difference[] {
  if (!git || !deployed) return [];
  const { commit, roots, remote } = git.history;
  const isBehind =
    git.commitsBehind === undefined ? deployed.ancestors.includes(shortId(commit)) : git.commitsBehind > 0;
  if (isBehind) return [{ kind: "behind", commit, deployed: deployed.commit, count: git.commitsBehind }];
  // A shallow clone has no roots. After a rebase from the root, a new clone has only its remote in common.
  const isKnown = roots.length > 0 && deployed.roots.length > 0;
  const isRelated = git.sharesCommits || (remote !== "" && remote === deployed.remote);
  return isKnown && !isRelated ? [{ kind: "other-repository", deployed: deployed.commit }] : [];
}

/** Later stages rename some fields, as those of mounts, so any change of a service counts if the files concern it. */
function effectsOf({ settings }: FileFinding, intent: Intent, isImagesOnly: boolean): readonly FileEffect[] {
  const unknown = isImagesOnly ? [] : [...intent.services].map(([service, { fields }]) => [service, fields] as const);
  return [...(settings ?? unknown)].flatMap(([service, all]): FileEffect | [] => {
    const change = intent.services.get(service);
    const fields = all.filter((field) => !isImagesOnly || field === IMAGE || field === BUILD);
    if (isImagesOnly && fields.length === 0) return [];
    if (!change) {
      const staysAway = fields.length === 0 && intent.isWhole && !intent.existing.includes(service);
      return staysAway || intent.removed.includes(service) ? { service, kind: "left-out", fields } : [];
    }
    if (settings && fields.length === 0 && change.isNew) return { service, kind: "added", fields };
    // A new image is the purpose of most deployments, and says nothing about a file that does not choose it.
    const changed = change.fields.filter((field) => field !== IMAGE || fields.length === 0 || fields.includes(IMAGE));
    const changes = change.isNew || changed.length > 0 || fields.includes(BUILD);
    return changes ? { service, kind: "changed", fields: fields.length > 0 ? fields : changed } : [];
  });
}

function variableDifferences(
  { missing, isImagesOnly }: Pick<ObservedCheckout, "missing" | "isImagesOnly">,
  { variables, variablesOfServices }: Deployed,
  intent: Intent,
): readonly Difference[] {
  const fieldsOf = ({ name, use, settings }: MissingVariable, service: string, change: ServiceChange) => {
    const changed = changedBy(settings, service, change);
    if (use === "empty") return change.isNew ? [] : changed;
    const known = variablesOfServices.get(service) ?? variables;
    // Without a record, only the value that a service has can show that a variable was set.
    if (!known) return change.isNew ? [] : changed.filter((field) => !change.gained.includes(field));
    if (!known.includes(name)) return [];
    if (use === "setting") return changed;
    // The cluster does not know what an image was built with, so each use counts.
    const used = change.isNew ? [] : (settings?.get(service) ?? []);
    return [
      ...(change.isBuilt && used.includes(BUILD) ? ["the build"] : []),
      ...(isImagesOnly && used.includes(IMAGE) ? ["an image"] : []),
    ];
  };
  return [...Map.groupBy(missing, ({ name }) => name)].flatMap(([name, uses]): Difference | [] => {
    const settingsOf = (some: readonly MissingVariable[]): Settings => {
      const all = [...intent.services].map(
        ([service, change]) => [service, some.flatMap((one) => fieldsOf(one, service, change))] as const,
      );
      return new Map(all.filter(([, fields]) => fields.length > 0));
    };
    const emptied = settingsOf(uses.filter(({ use }) => use === "empty"));
    if (emptied.size > 0) return { kind: "empty-variable", name, settings: emptied };
    const settings = settingsOf(uses);
    return settings.size > 0 ? { kind: variables ? "lost-variable" : "unrecorded-variable", name, settings } : [];
  });
}

/** Lists the fields of a service that change with a variable. A new service has nothing to compare with, so each use counts. */
export function changedBy(settings: Settings | undefined, service: string, change: ServiceChange): readonly string[] {
  if (!settings) return change.isNew ? ["the settings"] : change.fields.filter((field) => field !== IMAGE);
  const used = settings.get(service) ?? [];
  return change.isNew ? used : change.fields.filter((field) => used.includes(field));
}
