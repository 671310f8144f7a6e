import { internalDnsOf } from "../../model/network/internal-dns.js";
import { egressSettingOf } from "../../model/network/ipv6-egress.js";
import { clusterName } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { printChanged } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import {
  addClusterSettingFlags,
  type ClusterSettings,
  isEmpty,
  readClusterSettings,
  withSettings,
} from "../swarm/cluster-settings.js";
import { oneOf } from "../values/amount.js";
import { changeCluster } from "./change.js";
import { reportEncryption } from "./encryption.js";
import { hasAutolock } from "./list.js";
import { requireTswarmManagers, waitForSwitch } from "./load-balancer.js";
import { fetchUnlockKey, SAVE_UNLOCK_KEY, unlockAdvice, warnOfUnseenKey } from "./unlock-key.js";

/** Implements `tsctl update`. */
export const updateCluster: Action = async (invocation) => {
  const settings = readSettings(invocation.flags);
  const connection = await invocation.connect();
  const { loadBalancer, networkEncryption = "none", internalDns = "auto" } = settings;
  if (networkEncryption !== "none") await requireTswarmManagers(connection, "--network-encryption");
  if (loadBalancer && loadBalancer !== "auto") await requireTswarmManagers(connection, "--load-balancer");
  if (settings.ipv6Egress === "true") await requireTswarmManagers(connection, "--ipv6-egress");
  if (internalDns !== "auto") await requireTswarmManagers(connection, "--internal-dns");
  const { terminal } = invocation;
  const change = changeCluster(connection, (spec) => withSettings(spec, settings));
  const { before, after } = await (settings.autolock ? warnOfUnseenKey(terminal, change) : change);
  const hasNewKey = settings.autolock && !hasAutolock(before);
  if (invocation.settings.format === "json") {
    printChanged(invocation, [{ id: before.id, name: clusterName(before) }], "name");
    if (hasNewKey) printWarnings(terminal, [`autolock is on: ${SAVE_UNLOCK_KEY}`]);
  } else {
    terminal.write("Swarm updated.\n");
    if (hasNewKey) {
      const key = await warnOfUnseenKey(terminal, fetchUnlockKey(connection, after.meta?.version?.index));
      terminal.write(unlockAdvice(key));
    }
  }
  for (const [flag, read] of Object.entries({ "--ipv6-egress": egressSettingOf, "--internal-dns": internalDnsOf })) {
    if (read(after.spec) === read(before.spec)) continue;
    const remedy = 'run "tsctl service update --force SERVICE"';
    printWarnings(terminal, [`${flag} applies only to new tasks; to replace the running tasks, ${remedy}`]);
  }
  await reportEncryption(invocation, networkEncryption, false);
  if (loadBalancer) await waitForSwitch(invocation, connection, loadBalancer);
};

/** Defines `tsctl update` and its flags. */
export const UPDATE_COMMAND: CommandDefinition = {
  configure(command) {
    command.option("--autolock [on]", "Require the unlock key when a manager restarts (true, false)");
    addClusterSettingFlags(command);
  },
  run: updateCluster,
};

/** Reads the flags. @throws UsageError */
function readSettings(values: Readonly<Record<string, unknown>>): ClusterSettings {
  const flags = new FlagReader(values);
  // The flag without a value means true.
  const autolock = flags.value("--autolock", oneOf("true", "false"));
  const settings = { ...readClusterSettings(flags), ...(autolock ? { autolock: autolock === "true" } : {}) };
  if (isEmpty(settings)) throw new UsageError("nothing to update; specify at least one flag");
  return settings;
}
