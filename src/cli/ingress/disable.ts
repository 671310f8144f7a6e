import { changeIngress } from "../../operations/ingress/configure.js";
import { requireIngress } from "../../operations/ingress/status.js";
import { nameList } from "../../operations/name-list.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { printOutcome } from "./inspect.js";
import { printLaggards, waitForProxies } from "./wait.js";

/** Implements `tsctl ingress disable`. */
const disableIngress: Action = async (invocation) => {
  const flags = new FlagReader(invocation.flags);
  const connection = await invocation.connect();
  await changeIngress(connection, (settings, { routes }) => {
    if (settings.isEnabled && routes.length > 0 && !flags.isSet("--force")) {
      const hosts = nameList([...new Set(routes.map(({ route }) => route?.host ?? ""))]);
      throw new CommandError(
        `the HTTPS proxy was not disabled, because ${hosts} would no longer be served; use --force to disable the HTTPS proxy anyway`,
      );
    }
    return { ...settings, isEnabled: false };
  });
  const isDetached = flags.isSet("--detach");
  const status = isDetached ? await requireIngress(connection) : await waitForProxies(invocation);
  if (status.settings?.isEnabled)
    throw new CommandError(
      'the HTTPS proxy was disabled, but another user or script enabled it again while this command ran; to see the current settings, run "tsctl ingress inspect"',
    );
  if (!isDetached && status.stopping.length > 0) {
    printLaggards(invocation, status);
    throw new CommandError('the HTTPS proxy is disabled, but may still run on a node; see "tsctl ingress inspect"');
  }
  printOutcome(invocation, status, "HTTPS proxy disabled. Its settings and certificates are kept.");
};

/** Defines `tsctl ingress disable` and its flags. */
export const INGRESS_DISABLE_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("-f, --force", "Disable the HTTPS proxy even if services still have routes")
      .option("-d, --detach", "Exit immediately instead of waiting for the HTTPS proxy")
      .option("-q, --quiet", "Suppress progress output");
  },
  run: disableIngress,
};
