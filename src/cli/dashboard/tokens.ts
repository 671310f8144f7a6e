/** Implements `tsctl dashboard token`, which manages the tokens with which people sign in at `tswarmd --dashboard-addr`. */
import { utcText } from "../../api/time.js";
import { isClientName } from "../../model/labels/client-labels.js";
import {
  type DashboardToken,
  dashboardTokens,
  hashOfSecret,
  newDashboardToken,
  withoutToken,
  withToken,
} from "../../model/labels/dashboard-tokens.js";
import { currentCluster } from "../../operations/objects.js";
import { changeLabels } from "../cluster/change.js";
import { parseExpiry } from "../cluster/client-certificates.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { removeAction } from "../remove.js";
import { addListFlags, printJson, printList } from "../render/list.js";
import { oneOf } from "../values/amount.js";
import { durationMs } from "../values/duration.js";

const DAY_MS = 86_400_000;
/** Tokens have the same default lifetime as client certificates. */
const DEFAULT_EXPIRY_MS = 90 * DAY_MS;
const MIN_EXPIRY_MS = 60_000;
const MAX_EXPIRY_MS = 3650 * DAY_MS;
/** The number is limited because each token is a label of the cluster, and every answer about the cluster contains them all. */
const MAX_TOKENS = 200;

const createToken: Action = async (invocation) => {
  const { terminal, settings } = invocation;
  const [name = ""] = invocation.args;
  const flags = new FlagReader(invocation.flags);
  if (!isClientName(name)) throw new UsageError(`invalid name "${name}": only letters, digits and .-_ are allowed`);
  const role = flags.value("--role", oneOf("viewer", "operator")) ?? "viewer";
  if (role !== "operator") flags.refuse(["--allow-restore"], "requires --role operator");
  const canRestore = flags.isSet("--allow-restore");
  const expiresMs = terminal.now() + (flags.value("--expiry", parseLifetimeMs) ?? DEFAULT_EXPIRY_MS);
  const token = newDashboardToken();
  await changeLabels(await invocation.connect(), (labels) => {
    // The names of expired tokens can be used again.
    const expired = dashboardTokens(labels).filter((one) => one.expiresMs <= terminal.now());
    const current = expired.reduce((all, one) => withoutToken(all, one.name), labels);
    const valid = dashboardTokens(current);
    if (valid.some((one) => one.name === name)) {
      throw new CommandError(`token ${name} already exists; to revoke it, run "tsctl dashboard token rm ${name}"`);
    }
    if (valid.length >= MAX_TOKENS) {
      throw new CommandError(
        `limit of ${MAX_TOKENS} tokens reached; to revoke a token, run "tsctl dashboard token rm"`,
      );
    }
    return withToken(current, { name, hash: hashOfSecret(token), role, expiresMs, canRestore });
  });
  const expires = utcText(expiresMs);
  if (settings.format === "json") {
    printJson(invocation, { name, role, expires, token, canRestore });
    return;
  }
  terminal.write(`${token}\n`);
  terminal.writeError(
    `This ${role}'s token is valid until ${expires}, and is not shown again.\nSign in with it at any manager that runs with tswarmd --dashboard-addr.\n`,
  );
};

/** Defines `tsctl dashboard token create` and its flags. */
export const TOKEN_CREATE_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--role <token-role>", "Role of the token: viewer (reads only) or operator (default: viewer)")
      .option("--allow-restore", "Let an operator also restore volumes from their backups")
      .option("--expiry <duration>", "Validity period of the token (default: 90d)");
  },
  helpText: "\nExample:\n  tsctl dashboard token create --role operator --expiry 30d alice",
  run: createToken,
};

const listTokens: Action = async (invocation) => {
  const { spec } = await currentCluster(await invocation.connect());
  const nowMs = invocation.terminal.now();
  const until = ({ expiresMs }: DashboardToken) => utcText(expiresMs);
  await printList(invocation, {
    rows: dashboardTokens(spec?.annotations?.labels),
    id: ({ name }) => name,
    columns: [
      { title: "NAME", value: ({ name }) => name },
      { title: "ROLE", value: ({ role }) => role },
      { title: "EXPIRES", value: (one) => (one.expiresMs <= nowMs ? `${until(one)}, expired` : until(one)) },
      { title: "RESTORE", value: ({ canRestore }) => (canRestore ? "yes" : "no") },
    ],
    json: (one) => ({ name: one.name, role: one.role, expires: until(one), canRestore: one.canRestore === true }),
  });
};

/** Defines `tsctl dashboard token ls` and its flags. */
export const TOKEN_LS_COMMAND: CommandDefinition = { configure: addListFlags, run: listTokens };

const removeTokens = removeAction(async (connection, name) => {
  await changeLabels(connection, (labels) => {
    if (!dashboardTokens(labels).some((one) => one.name === name)) throw new CommandError(`no such token: ${name}`);
    return withoutToken(labels, name);
  });
  return { id: name, name };
});

/** Defines `tsctl dashboard token rm`. */
export const TOKEN_RM_COMMAND: CommandDefinition = { run: removeTokens };

function parseLifetimeMs(text: string, flag: string): number {
  const lifetimeMs = durationMs(parseExpiry(text, flag));
  if (lifetimeMs >= MIN_EXPIRY_MS && lifetimeMs <= MAX_EXPIRY_MS) return lifetimeMs;
  throw new UsageError(`${flag}: must be between 1m and ${MAX_EXPIRY_MS / DAY_MS}d`);
}
