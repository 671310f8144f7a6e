/** Implements `tsctl cluster client-certificate`, which issues the certificates with which people on other hosts authenticate. */
import { closeSync, mkdirSync, openSync, rmSync, writeSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import { ClientCertificatesService } from "../../api/generated/tswarm/v1/client.js";
import { timestampMs, utcText } from "../../api/time.js";
import {
  type ClientCertificate,
  clientCertificates,
  isClientName,
  limitText,
  withoutClient,
} from "../../model/labels/client-labels.js";
import type { Connection } from "../../operations/connection.js";
import { currentCluster, listNodes } from "../../operations/objects.js";
import { makeCsr } from "../../security/pki/csr.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { defaultKeyFile, exposedKeyWarnings } from "../exposed-key.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { LIST_WORDS } from "../list-words.js";
import { addListFlags, printJson, printList } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { parseDuration } from "../values/duration.js";
import { changeLabels } from "./change.js";
import { issueLimited, limitWarnings, readLimit } from "./limited-certificates.js";

const clientCertificate: Action = async (invocation) => {
  const { args, flags } = invocation;
  const [name] = args;
  const reader = new FlagReader(flags);
  const isRevoked = reader.has("--revoke");
  if (name === undefined) {
    reader.refuse(["--revoke", "--read-only", "--service", "--stack", "--expiry", "--output"], "requires a NAME");
    return list(invocation);
  }
  if (!isClientName(name)) throw new UsageError(`invalid name "${name}": only letters, digits and .-_ are allowed`);
  if (isRevoked) {
    reader.refuse(["--read-only", "--service", "--stack", "--expiry", "--output"], "cannot be combined with --revoke");
    return revoke(invocation, name);
  }
  await issue(invocation, name, reader);
  if (!LIST_WORDS.includes(name)) return;
  const advice = `to list the certificates, leave out the name; to revoke this certificate, run "tsctl cluster client-certificate --revoke ${name}"`;
  printWarnings(invocation.terminal, [`a certificate named "${name}" was issued: ${advice}`]);
};

/** Defines `tsctl cluster client-certificate` and its flags. */
export const CLUSTER_CLIENT_CERTIFICATE_COMMAND: CommandDefinition = {
  configure(command) {
    addListFlags(command)
      .option("--read-only", "Allow read access only")
      .option(
        "--service <service>",
        "Allow only pushing images, and changing the image of this service (repeatable)",
        repeated,
      )
      .option("--stack <name>", "Allow only pushing images, and changing the images of this stack's services", repeated)
      .option("--expiry <duration>", "Validity period of the certificate (default: 90d)")
      .option(
        "-o, --output <file>",
        "Write the key and the certificate to this file (default: NAME.pem, outside of any project)",
      )
      .option("--revoke", "Revoke the certificate");
  },
  helpText: `
Examples:
  tsctl cluster client-certificate --read-only --expiry 30d dashboard
  tsctl cluster client-certificate --stack shop pipeline
  tsctl cluster client-certificate --revoke dashboard`,
  run: clientCertificate,
};

async function issue(invocation: Invocation, name: string, flags: FlagReader) {
  const { terminal, settings } = invocation;
  const expiry = flags.value("--expiry", parseExpiry);
  const output = flags.value("--output", nonEmpty);
  const file = output === undefined ? defaultKeyFile(`${name}.pem`, process.cwd(), terminal.env) : resolve(output);
  const isReadOnly = flags.has("--read-only");
  const limit = readLimit(flags);
  const connection = await invocation.connect();
  // The file is created first, so that no certificate is issued that cannot be saved.
  const descriptor = open(file, output === undefined);
  let expiresAt: string;
  try {
    const { csrPem, keyPem } = makeCsr({ commonName: name });
    const request = { name, csr: Buffer.from(csrPem), readOnly: isReadOnly, expiry };
    const made = await (limit
      ? issueLimited(connection, request, limit)
      : connection.call(ClientCertificatesService.issue, request));
    writeSync(descriptor, [keyPem, made.certificate, made.roots].map(String).join("\n"));
    expiresAt = utcText(timestampMs(made.expiresAt));
  } catch (error) {
    rmSync(file, { force: true });
    throw error;
  } finally {
    closeSync(descriptor);
  }
  printWarnings(terminal, exposedKeyWarnings(file, terminal.env));
  if (output === undefined && dirname(file) !== process.cwd())
    terminal.writeError(
      `The file is in ${dirname(file)}, because the current folder is in a repository or a project.\n`,
    );
  const address = await managerAddress(connection);
  if (limit) printWarnings(terminal, await limitWarnings(connection, limit));
  if (settings.format === "json")
    printJson(invocation, { name, file, readOnly: isReadOnly, limit, expires: expiresAt });
  else terminal.write(advice(name, file, expiresAt, address));
  return undefined;
}

/** Reads the lifetime of a certificate or a token, which may also be given in days, as in `30d`. */
export function parseExpiry(text: string, flag: string) {
  const [, days] = /^(\d{1,5})d$/.exec(text) ?? [];
  try {
    return parseDuration(days === undefined ? text : `${Number(days) * 24}h`, flag);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(`${flag}: "${text}" is not a validity period; use days or hours, such as 90d or 12h`);
  }
}

function open(file: string, makesFolder: boolean): number {
  try {
    if (makesFolder) mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    return openSync(file, "wx", 0o600);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw new CommandError(code === "EEXIST" ? `${file} already exists; choose another file with --output` : message);
  }
}

async function managerAddress(connection: Connection): Promise<string> {
  const managers = (await listNodes(connection)).flatMap(({ managerStatus }) => managerStatus?.addr || []);
  return managers[0] ?? "HOST:2377";
}

function advice(name: string, file: string, expiresAt: string, address: string): string {
  return `${file} contains a key and a certificate for ${name}, valid until ${expiresAt}.
Anyone who has this file can access the cluster. On the client machine, run:

    tsctl context create swarm -s ${address} --certificate ${basename(file)}
    tsctl context use swarm

To revoke it, run "tsctl cluster client-certificate --revoke ${name}".
`;
}

async function revoke({ connect, terminal }: Invocation, name: string) {
  const connection = await connect();
  if (!(await known(connection)).some((one) => one.name === name)) {
    throw new CommandError(`${name} has no client certificate`);
  }
  await changeLabels(connection, (labels) => withoutClient(labels, name));
  terminal.write(`${name}\n`);
  return undefined;
}

async function known(connection: Connection): Promise<readonly ClientCertificate[]> {
  return clientCertificates((await currentCluster(connection)).spec?.annotations?.labels);
}

async function list(invocation: Invocation) {
  const rows = await known(await invocation.connect());
  const nowMs = invocation.terminal.now();
  const until = ({ expiresMs }: ClientCertificate) => utcText(expiresMs);
  await printList(invocation, {
    rows,
    id: ({ name }) => name,
    columns: [
      { title: "NAME", value: ({ name }) => name },
      {
        title: "MAY",
        value: ({ isReadOnly, limit }) =>
          limit ? `change images of ${limitText(limit)}` : isReadOnly ? "read" : "change all",
      },
      { title: "EXPIRES", value: (one) => (one.expiresMs <= nowMs ? `${until(one)}, expired` : until(one)) },
    ],
    json: (one) => ({ name: one.name, readOnly: one.isReadOnly && !one.limit, limit: one.limit, expires: until(one) }),
  });
  return undefined;
}
