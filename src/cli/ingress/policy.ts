/** Implements `tsctl ingress policy`. */
import type { Command } from "commander";
import { IngressService, type PolicyResponse, type PolicyStatus } from "../../api/generated/tswarm/v1/ingress.js";
import { requireIngress } from "../../operations/ingress/status.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { withTemplates } from "../leaf-command.js";
import { printJson, printList } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { laggards, printLaggards, waitForProxies } from "./wait.js";

const MAX_WARNINGS = 5;

export const POLICY_SET_COMMAND: CommandDefinition = {
  configure(command) {
    withWait(command).option("--rm <key>", "Remove a key from the policy (repeatable)", repeated);
  },
  async run(invocation) {
    const [name = "", ...pairs] = invocation.args;
    const removed = new FlagReader(invocation.flags).texts("--rm");
    if (pairs.length + removed.length === 0)
      throw new UsageError("name a setting, such as allow=10.0.0.0/8 or compress=true");
    const request = { name, settings: readSettings(pairs), removed };
    return change(invocation, name, async () => (await invocation.connect()).call(IngressService.setPolicy, request));
  },
};

export const POLICY_RM_COMMAND: CommandDefinition = {
  configure: (command) => void withWait(command),
  run(invocation) {
    const [name = ""] = invocation.args;
    return change(invocation, name, async () =>
      (await invocation.connect()).call(IngressService.removePolicy, { name }),
    );
  },
};

export const POLICY_LS_COMMAND: CommandDefinition = {
  configure(command) {
    withTemplates(command)
      .option("-q, --quiet", "Only display names")
      .option("--no-trunc", "Show all columns, and do not shorten values");
  },
  async run(invocation) {
    const { policies } = await requireIngress(await invocation.connect());
    const nameOf = ({ policy }: PolicyStatus) => policy?.name ?? "";
    const pairsOf = ({ policy }: PolicyStatus) => Object.entries(policy?.settings ?? {}).map((pair) => pair.join("="));
    await printList(invocation, {
      rows: policies,
      id: nameOf,
      columns: [
        { title: "NAME", value: nameOf },
        { title: "SERVICES", value: ({ serviceCount }) => String(serviceCount), align: "right" },
        { title: "SETTINGS", holds: "sentence", value: (row) => pairsOf(row).join(" ") },
      ],
      json: ({ policy, serviceCount }) => ({ ...policy, services: serviceCount }),
    });
  },
};

function withWait(command: Command): Command {
  return command
    .option("-d, --detach", "Exit immediately instead of waiting for the HTTPS proxy")
    .option("-q, --quiet", "Suppress progress output");
}

function readSettings(pairs: readonly string[]): Record<string, string> {
  const settings = new Map<string, string>();
  for (const [index, pair] of pairs.entries()) {
    const [, key, text = ""] = /^(?:tswarm\.http\.)?([^=]+)=(.*)$/s.exec(pair) ?? [];
    if (key === undefined)
      throw new UsageError(
        `argument number ${index + 1} after the name of the policy is not in the form KEY=VALUE; write each setting as in compress=true`,
      );
    if (settings.has(key)) throw new UsageError(`${key} is given twice; separate the items of a list by commas`);
    settings.set(key, text);
  }
  return Object.fromEntries(settings);
}

/** Writes, waits until the proxies apply the change, and warns of what it has done to routes. */
async function change(invocation: Invocation, name: string, write: () => Promise<PolicyResponse>): Promise<undefined> {
  const connection = await invocation.connect();
  const known = new Set((await requireIngress(connection)).unmet.map(({ text }) => text));
  const { warnings } = await write();
  printWarnings(invocation.terminal, warnings);
  const isDetached = invocation.flags.detach === true;
  const status = isDetached ? await requireIngress(connection) : await waitForProxies(invocation);
  const unmet = status.unmet.filter(({ text }) => !known.has(text)).slice(0, MAX_WARNINGS);
  printWarnings(
    invocation.terminal,
    unmet.map(({ serviceName, text }) => `service ${serviceName}: ${text}`),
  );
  if (!isDetached && laggards(status).length > 0) {
    printLaggards(invocation, status);
    throw new CommandError(
      `the change of policy ${name} is stored, but some nodes of the HTTPS proxy have not applied the change yet; see "tsctl ingress inspect"`,
    );
  }
  if (invocation.settings.format === "json") printJson(invocation, { name });
  else invocation.terminal.write(`${name}\n`);
}
