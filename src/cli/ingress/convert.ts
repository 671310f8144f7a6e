import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { attempt } from "../../async/attempt.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import { byName, findService, listConfigs, listServices, serviceName } from "../../operations/objects.js";
import { composeText, scriptText } from "../../stacks/traefik/conversion-text.js";
import { type Conversion, convert } from "../../stacks/traefik/convert.js";
import { UNCONVERTED } from "../../stacks/traefik/labels.js";
import { type Input, readClusterInput, readComposeInput } from "../../stacks/traefik/sources.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { printJson } from "../render/list.js";
import { visible } from "../render/table.js";
import { wrap } from "../render/wrap.js";
import { readLimited, readOrRefuse, readRequest } from "../stack/load.js";

/** Implements `tsctl ingress convert`, which changes nothing. */
const convertLabels: Action = async (invocation) => {
  const { terminal, settings, flags } = invocation;
  const others = new FlagReader(flags).values("--traefik-file", nonEmpty).flatMap(filesAt);
  const isCompose = flags.composeFile !== undefined;
  const [input, remarks] = isCompose
    ? [await composeInput(invocation, others), []]
    : await clusterInput(invocation, others);
  const conversion = convert(input, {
    isPublic: flags.assumePublic === true,
    publicEntryPoints: new FlagReader(flags).values("--public-entry-point", nonEmpty),
  });
  const { services, commands } = conversion;
  const notes = [
    ...conversion.notes,
    ...(services.length > 0 ? remarks.map((text) => ({ kind: "remark", text })) : []),
  ];
  if (settings.format === "json") {
    const shown = services.map(({ subject, labels }) => ({
      name: subject.source.name,
      ...(subject.isNew && { new: true }),
      labels: Object.fromEntries(
        labels.map(({ label, value }) => [label, isCompose ? input.variables.forCompose(value) : value]),
      ),
    }));
    printJson(invocation, { services: shown, commands, notes });
  } else {
    terminal.write((isCompose ? composeText : scriptText)(conversion, input.variables));
    const columns = terminal.isScreen ? terminal.columns() : Number.POSITIVE_INFINITY;
    for (const { kind, text } of notes) {
      terminal.writeError(
        `${wrap(`${kind === "remark" ? "note" : "not converted"}: ${visible(text)}`, columns).join("\n")}\n`,
      );
    }
  }
  const failure = failureOf(conversion, others.length > 0);
  if (failure) throw new CommandError(failure);
};

/** Lists the files of a folder and of those below it, as Traefik's file provider does. Any other path stands for itself. */
function filesAt(path: string): readonly string[] {
  if (!attempt(() => statSync(path).isDirectory())) return [path];
  const names = attempt(() => readdirSync(path, { recursive: true, encoding: "utf8" }));
  if (!names) throw new UsageError(`cannot read the folder ${path}; check its permissions, and those below it`);
  const files = names.filter((name) => /\.(?:ya?ml|toml)$/i.test(name));
  if (files.length === 0) throw new UsageError(`the folder ${path} has no file that ends in .yml, .yaml or .toml`);
  return files.sort().map((name) => join(path, name));
}

function failureOf({ services, notes, lacksFiles, lacksSettings }: Conversion, hasFiles: boolean): string | undefined {
  if (notes.every(({ kind }) => kind === "remark"))
    return services.length > 0 ? undefined : "no router of Traefik was found that could become a route";
  const closed = notes.filter(({ kind }) => kind === "closed").map(({ text }) => text);
  const cause = lacksSettings ? ", because Traefik's configuration is missing or incomplete" : "";
  const effect = closed.length > 0 && "the routes that were not fully converted cannot be deployed yet";
  // Only the first step is given, because it may make the others needless.
  const step = [
    lacksFiles && `to convert more, pass ${hasFiles ? "all of " : ""}Traefik's configuration files with --traefik-file`,
    closed.some((text) => text.includes("${")) && "to convert more, set the variables named above",
    !lacksSettings &&
      closed.length > 0 &&
      `create each ingress policy that the labels above name as ${UNCONVERTED}NAME`,
  ].find(Boolean);
  // Not everybody has those files, so the way without them is always named.
  const assumption =
    lacksSettings &&
    "if Traefik's ports 80 and 443 are open to everyone, you can add --assume-public to convert without the configuration";
  return [`not everything was converted${cause}`, effect, step, assumption].filter(Boolean).join("; ");
}

async function composeInput(invocation: Invocation, others: readonly string[]): Promise<Input> {
  if (invocation.args.length > 0)
    throw new UsageError(
      "SERVICE cannot be combined with --compose-file; to convert a running service, omit --compose-file; to convert the file, omit SERVICE",
    );
  const request = await readRequest(invocation);
  return readOrRefuse(() => readComposeInput(request, others));
}

/** @returns also what to remark */
async function clusterInput(
  { args, flags, terminal, connect }: Invocation,
  others: readonly string[],
): Promise<[Input, string[]]> {
  const connection = await connect();
  const [all, configs] = await Promise.all([listServices(connection), listConfigs(connection)]);
  const named = await Promise.all(args.map((name) => findService(connection, name)));
  const chosen = all
    .filter(({ id }) => args.length === 0 || named.some((one) => one.id === id))
    .sort((a, b) => byName(serviceName(a), serviceName(b)));
  const envFile = new FlagReader(flags).values("--env-file", nonEmpty);
  const request = { files: [], env: terminal.env, envFile, directory: process.cwd(), readFile: readLimited };
  const isOfStack = chosen.some(({ spec }) => spec?.annotations?.labels[STACK_LABEL] !== undefined);
  const remarks = isOfStack
    ? [
        "the next deployment of the stack removes all labels that are not in its Compose file; to convert that file, use --compose-file",
      ]
    : [];
  return [readOrRefuse(() => readClusterInput({ all, chosen, configs }, request, others)), remarks];
}

/** Defines `tsctl ingress convert` and its flags. */
export const INGRESS_CONVERT_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option(
        "-c, --compose-file <path>",
        "Convert a Compose file, or - for standard input; later files override earlier ones (repeatable)",
        repeated,
      )
      .option(
        "--traefik-file <path>",
        "Traefik's configuration file in YAML or TOML, a folder of such files, or another Compose file with middlewares or entry points (repeatable)",
        repeated,
      )
      .option(
        "--assume-public",
        "If Traefik's configuration or ports are not found, assume that they do not restrict access",
      )
      .option(
        "--public-entry-point <name>",
        "Treat this entry point of Traefik as public, whatever its port is, and all others as private (repeatable)",
        repeated,
      )
      .option("--env-file <path>", "File of variables for interpolation (repeatable; default: .env)", repeated);
  },
  run: convertLabels,
};
