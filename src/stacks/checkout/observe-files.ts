/** Observes how the Compose files of a command differ from the deployed ones, and which settings depend on that. */
import { basename, dirname, isAbsolute, resolve } from "node:path";
import type { DeployedCheckout, DeployedFile } from "../../api/generated/tswarm/v1/checkout.js";
import { attempt } from "../../async/attempt.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { ClientError } from "../../operations/failure.js";
import type { Checkout } from "../project/checkout.js";
import type { FileFinding, ObservedFiles } from "./compare.js";
import { type CheckoutRequest, formerFiles, recordedFolder, recordedPath } from "./former-files.js";
import { isDeletedByCommit } from "./git-history.js";
import { BUILD, differingSettings, IMAGE, type Reading, readSettings, type Settings } from "./settings.js";

const MAX_FIELDS = 20;

export function observeFiles(
  request: CheckoutRequest,
  checkout: Checkout,
  deployed: DeployedCheckout | undefined,
): ObservedFiles {
  const readings = new Map<string | undefined, Reading>();
  /** Compares this command's files with others, also in the profiles that are not active. */
  const against = (other: Partial<CheckoutRequest>): Pick<FileFinding, "settings" | "error"> => {
    const differing = (more: Partial<CheckoutRequest>): Settings => {
      const own = getOrAdd(readings, more.profiles?.join(), () => readSettings({ ...request, ...more }));
      return differingSettings(readSettings({ ...request, ...other, ...more }), own);
    };
    try {
      const ofAll = attempt(() => differing({ profiles: ["*"] }), ClientError) ?? [];
      const ofInactive = [...ofAll].map(([name, fields]) => [name, fields.length > 0 ? fields : ["profiles"]] as const);
      return { settings: new Map([...ofInactive, ...differing({})]) };
    } catch (error) {
      if (error instanceof ClientError) return { settings: undefined, error: error.message };
      throw error;
    }
  };
  const without = (file: string): readonly string[] => request.files.filter((one) => one !== file);
  const present = request.files.map((file, at): DeployedFile => {
    const path = checkout.real(resolve(request.directory, file));
    const { settings } = at > 0 && !request.imagesOnly ? against({ files: without(file) }) : {};
    return {
      path: recordedPath(request, file),
      isTracked: checkout.tracked(dirname(path))?.(path) ?? false,
      settings: settings && {
        services: [...settings].map(([name, fields]) => ({ name, fields: recordedFields(fields) })),
      },
    };
  });
  const observed = { present, folder: recordedFolder(request) };

  const former = formerFiles(request, deployed);
  const { lacking, added, projectDirectory } = former;
  // Scripts deploy the parts of a stack, or each version of it, from files that have nothing to do with each other.
  const isOtherSet = !request.meaning && added.length === request.files.length;
  if (!deployed?.files.length || isOtherSet) return { ...observed, findings: [] };

  const findings: FileFinding[] = [];
  const override = added.find((file) => file === request.defaultOverride);
  if ((lacking.length > 0 || former.isReordered) && !request.imagesOnly) {
    const named = former.files[0] === lacking[0] ? [] : added.filter((file) => file !== override);
    const files = [...former.files, ...named];
    const kind = lacking.length > 0 ? "left-out-files" : "reordered-files";
    findings.push({ kind, names: lacking, files, ...against({ files, projectDirectory }) });
  }
  if (override) {
    const files = without(override);
    findings.push({ kind: "new-override", names: [override], files, ...against({ files }) });
  }
  for (const [name, { path, isTracked, settings }] of former.absent) {
    // A script may write a file outside of the project under a new name each time, as with mktemp.
    const isWrittenAnew = isAbsolute(path) && added.some((file) => dirname(file) === dirname(path));
    // The first file has another path if --project-directory names another folder.
    const isMoved = path === deployed.files[0]!.path && basename(path) === basename(request.files[0]!);
    if (isWrittenAnew || isMoved || (isTracked && isDeletedByCommit(projectDirectory, request.env, path))) continue;
    const recorded = settings && new Map(settings.services.map((one) => [one.name, one.fields]));
    findings.push({ kind: "absent-file", names: [name], files: [], settings: recorded });
  }
  return { ...observed, findings };
}

/** The record is limited in size. The comparison needs the image and the build, and only messages need the rest. */
function recordedFields(fields: readonly string[]): readonly string[] {
  return fields.filter((field, at) => at < MAX_FIELDS || field === IMAGE || field === BUILD);
}
