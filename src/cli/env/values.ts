/** Reads the values that `tsctl env set` and `env import` store. No message quotes a value, or what may be one. */
import { choosesProject, isVariableName, MAX_VALUE_BYTES } from "../../model/stacks/variable-names.js";
import { decodeText } from "../../model/text/decode.js";
import { nameList } from "../../operations/name-list.js";
import { readDotenv } from "../../stacks/compose/env-file.js";
import { MAX_FILE_BYTES } from "../../stacks/compose/parse-yaml.js";
import { VariableError, Variables } from "../../stacks/compose/variables.js";
import { UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";
import { readOrRefuse } from "../stack/files.js";
import { readBytes } from "../values/bytes.js";

type Values = Record<string, string>;

/** Reads `NAME=VALUE…`, or one name whose value is in a file, on standard input or typed. @throws UsageError */
export async function givenValues(invocation: Invocation): Promise<Values> {
  const { args, flags } = invocation;
  const file = new FlagReader(flags).value("--from-file", nonEmpty);
  const isNameAlone = args.length === 1 && !args[0]!.includes("=");
  if (file !== undefined && !isNameAlone)
    throw new UsageError(
      "--from-file needs exactly one argument, the name of a variable; write NAME instead of NAME=VALUE, because the value comes from the file",
    );
  if (isNameAlone) return { [checkedName(args[0]!, 0)]: await readValue(invocation, args[0]!, file) };
  const pairs = args.map((argument, at) => {
    const end = argument.indexOf("=");
    if (end < 0)
      throw new UsageError(
        `argument ${at + 1} of "tsctl env set" has no "="; write NAME=VALUE, and quote a value with spaces`,
      );
    return [checkedName(argument.slice(0, end), at), argument.slice(end + 1)] as const;
  });
  const [twice] = pairs.find(([name], at) => pairs.findIndex(([other]) => other === name) < at) ?? [];
  if (twice !== undefined) throw new UsageError(`the variable ${twice} is given twice`);
  return Object.fromEntries(pairs);
}

/** Reads a file as Compose reads `.env`. @param file `-` for standard input @throws UsageError */
export async function importedValues({ terminal }: Invocation, file: string): Promise<Values> {
  const shown = file === "-" ? "standard input" : file;
  const bytes = await readBytes(file, undefined, terminal.input.bytes, MAX_FILE_BYTES);
  const variables = new Variables(terminal.env, new Set(), refuseUnset, "compose");
  const all = readOrRefuse(() => readDotenv(bytes, shown, variables));
  const kept = Object.keys(all).filter(choosesProject);
  if (kept.length > 0) {
    printWarnings(terminal, [
      `some variables were not stored: ${nameList(kept)}; such variables tell tsctl or docker which project, files or cluster to use, so storing them in the cluster would have no effect; keep them in .env or in the shell`,
    ]);
  }
  const entries = Object.entries(all).filter(([name]) => !choosesProject(name));
  if (entries.length === 0)
    throw new UsageError(
      `nothing was imported, because ${file === "-" ? shown : `the file ${shown}`} contains no variable to store`,
    );
  return Object.fromEntries(entries);
}

/** Does not name the unset variable, because the name after such a dollar is often the rest of a password. */
function refuseUnset(_name: string, isBare: boolean): undefined {
  if (isBare) return undefined;
  throw new VariableError(
    "cannot be imported, because a $ in its value refers to a variable that is not set; nothing was imported; if the $ is meant literally, as in a password, put the value in single quotes",
  );
}

function checkedName(name: string, at: number): string {
  if (isVariableName(name)) return name;
  throw new UsageError(
    `argument ${at + 1} of "tsctl env set" does not begin with a valid variable name; write NAME=VALUE, with a name such as DB_PASSWORD`,
  );
}

/** The line break that `echo` and editors add is no part of the value. */
async function readValue({ terminal }: Invocation, name: string, file: string | undefined): Promise<string> {
  const isTyped = file === undefined && terminal.input.isTerminal;
  const value = isTyped
    ? await terminal.readSecret(`Value of ${name}: `)
    : textOf(await readBytes(file ?? "-", `variable ${name}`, terminal.input.bytes, MAX_VALUE_BYTES), name).replace(
        /\r?\n$/,
        "",
      );
  // The command in front of a pipe may have failed.
  if (value === "") throw new UsageError(`there is no value for ${name}; to store an empty value, write ${name}=`);
  return value;
}

function textOf(bytes: Buffer, name: string): string {
  const decoded = decodeText(bytes);
  if ("text" in decoded) return decoded.text;
  throw new UsageError(`the value of ${name} is not text in UTF-8; use a secret for binary data`);
}
