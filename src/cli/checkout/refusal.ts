/** Words the differences between a checkout and the deployed one, and says which flag confirms each. */
import { relative } from "node:path";
import { timestampMs } from "../../api/time.js";
import { choosesProject } from "../../model/stacks/variable-names.js";
import { firstFew } from "../../model/text/format.js";
import { type Hint, messageParts } from "../../model/text/message-parts.js";
import { tsctl } from "../../model/text/shell-quote.js";
import { SHORT_COMMIT } from "../../operations/history/releases.js";
import type { Difference, FileEffect, FileFinding, OutdatedValue } from "../../stacks/checkout/compare.js";
import type { Settings } from "../../stacks/checkout/settings.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { CommandError, DetailedError } from "../failure.js";
import { printMessage } from "../render/message.js";
import type { Terminal } from "../terminal.js";
import { ACCEPT_CHECKOUT, ACCEPT_DEFAULTS, ALLOW_REPLACED } from "./flags.js";

export interface Reason {
  /** Clauses, as in the message of an error. */
  readonly message: string;
  readonly details?: readonly string[];
  readonly hints?: readonly Hint[];
}

export interface Wording {
  readonly stack: string;
  /** Whether the command is `up` or `run`, and not one of `stack`. */
  readonly isProject: boolean;
  readonly canStoreVariables: boolean;
  readonly directory: string;
  /** Returns the command as it was typed, with other Compose files. */
  commandWith(files: readonly string[]): string;
}

const MAX_SERVICES = 8;
/** The first line of a refusal has no more names than these. */
const MAX_NAMED = 3;
/** The fields that end with a name of the user's choice, which could be read as an ordinary word. */
const NAMED_FIELD = /^((?:container )?label|secret|config|network) (\S+)$/;

/** @throws CommandError unless there is no reason */
export function refuse(terminal: Terminal, reasons: readonly Reason[]): void {
  const [first] = reasons;
  if (!first) return;
  if (reasons.length === 1)
    throw new DetailedError(`nothing was changed: ${first.message}`, first.details ?? [], first.hints);
  for (const { message, details = [], hints = [] } of reasons) {
    const own = messageParts(message);
    printMessage(terminal, { ...own, details: [...own.details, ...details], hints: [...own.hints, ...hints] });
  }
  throw new CommandError("nothing was changed, because of the obstacles above");
}

export function reasonOf(difference: Difference, wording: Wording): Reason {
  const { stack } = wording;
  switch (difference.kind) {
    case "other-repository":
      return {
        message: `the stack ${stack} was deployed from another git repository`,
        details: [
          "This checkout has no commit in common with the deployed one.",
          `To deploy it beside that stack, ${wording.isProject ? "add --project-name NAME" : "choose another name"}.`,
          `To replace the services of that stack, add ${ACCEPT_CHECKOUT}.`,
        ],
        hints: [["To see who has deployed the stack", tsctl("stack history", stack)]],
      };
    case "behind": {
      const { count } = difference;
      const [own, deployed] = [difference.commit, difference.deployed].map((commit) => commit.slice(0, SHORT_COMMIT));
      const distance = count === undefined ? "" : `${count} ${count === 1 ? "commit" : "commits"} `;
      return {
        message: `this checkout is ${distance}behind the deployed commit of ${stack}`,
        details: [
          `The stack was deployed from commit ${deployed}, and this checkout is at its ancestor ${own}.`,
          "Get the newer commits, as with git pull, and run the command again.",
          `If you mean to go back to the older commit, add ${ACCEPT_CHECKOUT}.`,
        ],
      };
    }
    case "empty-variable": {
      const { name, settings } = difference;
      return {
        message: `the variable ${name} is not set, which would change ${settingsText(settings)}; set it in the environment or in .env, or set ${name}= if an empty value is intended`,
      };
    }
    case "unrecorded-variable": {
      const { name, settings } = difference;
      return {
        message: `the variable ${name} is not set, and its default would change ${settingsText(settings)}; set the variable in .env or in the shell; to deploy the default instead, add ${ACCEPT_DEFAULTS}`,
      };
    }
    case "lost-variable": {
      const { name, settings } = difference;
      const storing = wording.canStoreVariables && !choosesProject(name) ? `; ${storingAdvice(stack, name)}` : "";
      return {
        message: `the variable ${name} is no longer set, which would change ${settingsText(settings)}; set the variable again in .env or in the shell; to deploy without the variable instead, add ${ACCEPT_DEFAULTS}${storing}`,
      };
    }
    case "absent-dotenv":
      return {
        message: `service ${difference.service} would lose these environment variables: ${shortList(difference.names)}; this checkout has no .env file, and the cluster does not store their values; to store the values in the cluster, run "tsctl env import" in a checkout that has .env; to deploy without these variables, add ${ACCEPT_DEFAULTS}`,
      };
    case "outdated-values":
      return outdatedReason(difference.values, wording.directory);
    default:
      return filesReason(difference, difference.effects, wording);
  }
}

export function storingAdvice(project: string, variable: string): string {
  return `to store ${variable} in the cluster, run "${tsctl("env set -p", project, variable)}"`;
}

export function settingsText(settings: Settings): string {
  const texts = [...settings].flatMap(([service, fields]) =>
    fields.map((field) => `${field.replace(NAMED_FIELD, '$1 "$2"')} of service ${service}`),
  );
  return shortList(texts);
}

function filesReason(finding: FileFinding, effects: readonly FileEffect[], wording: Wording): Reason {
  const last = wording.isProject ? 'the last "tsctl up"' : "the last deployment";
  const names = shortList(finding.names);
  const them = finding.names.length === 1 ? "that file" : "these files";
  const { message, advice, former, purpose } = {
    "left-out-files": {
      message: `${last} read ${names}, but this command leaves ${them} out`,
      advice: [`To continue without ${them}, add ${ACCEPT_DEFAULTS}.`],
      former: `with ${them}`,
      purpose: "To use all files",
    },
    "reordered-files": {
      message: `${last} read the Compose files in a different order than this command does`,
      advice: [`To continue in the new order, add ${ACCEPT_DEFAULTS}.`],
      former: "in the former order",
      purpose: "To use the former order",
    },
    "new-override": {
      message: `this checkout has ${names}, which ${last} did not read`,
      advice: [`Compose reads that file by default. To deploy its settings too, add ${ACCEPT_CHECKOUT} once.`],
      former: "without that file",
      purpose: "To leave the file out",
    },
    "absent-file": {
      message: `${last} read ${names}, which this checkout does not have`,
      advice: [
        "Copy the file from the checkout that has deployed the stack, and run the command again.",
        `To continue without that file, add ${ACCEPT_CHECKOUT}.`,
      ],
    },
  }[finding.kind] as { message: string; advice: string[]; former?: string; purpose?: string };
  if (finding.error !== undefined) {
    const quoted = finding.error.split("\n").map((line) => `  ${line}`);
    const details = [...advice, `To continue ${former}, first fix this error:`, ...quoted];
    return { message, details, hints: [["Then run", wording.commandWith(finding.files)]] };
  }
  const more = effects.length - MAX_SERVICES;
  const details = [
    ...effects.slice(0, MAX_SERVICES).map(effectText),
    ...(more > 0 ? [`Other services that would change: ${more}.`] : []),
    ...advice,
  ];
  return { message, details, hints: purpose ? [[purpose, wording.commandWith(finding.files)]] : [] };
}

function effectText({ service, kind, fields }: FileEffect): string {
  if (kind === "added") return `Service ${service} would be deployed, although the earlier files left it out.`;
  if (kind === "left-out") return `Service ${service} would not run, although the earlier files included it.`;
  if (fields.length === 0) return `Service ${service} would be created without the settings of that file.`;
  // The labels that tsctl derives from other keys are in no file.
  const written = fields.filter((field) => !field.includes("label tswarm.stack."));
  return `These settings of service ${service} would change: ${shortList(written.length > 0 ? written : fields)}.`;
}

export function outdatedReason(all: readonly OutdatedValue[], directory: string): Reason {
  const found = [...new Map(all.map((one) => [`${one.kind} ${one.name} ${one.path}`, one])).values()];
  // The name of a secret may be an ordinary word, such as "key".
  const named = ({ kind, name }: OutdatedValue): string =>
    kind === "variable" ? `${kind} ${name}` : `${kind} "${name}"`;
  const names = firstFew([...new Set(found.map(named))], MAX_NAMED);
  const details = found.map((one) => {
    const { path, author, time } = one;
    const when = new Date(timestampMs(time)).toISOString().slice(0, 16).replace("T", " ");
    return `The ${named(one)} in ${relative(directory, path)} has an old value, which was replaced in the cluster${author && ` by ${author}`} at ${when} UTC.`;
  });
  const what = found.length > 1 ? "values" : "value";
  return {
    message: `this checkout has ${found.length > 1 ? "" : "an "}outdated ${what} of ${names}`,
    details: [
      ...details,
      `Put the new ${what} into this checkout, and run the command again.`,
      `If you mean to bring back the old ${what}, add ${ALLOW_REPLACED}.`,
    ],
  };
}
