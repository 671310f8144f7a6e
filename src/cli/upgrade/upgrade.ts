/** Implements `tsctl upgrade`: observes the hosts and the cluster, shows the plan, and applies it host by host. */

import { sshAddress } from "../../client/socket-address.js";
import { SshError } from "../../client/ssh/failure.js";
import { formatSshHost, type SshHost } from "../../client/ssh/host.js";
import { about, type Finding } from "../../model/findings/finding.js";
import { isBeforeRelease, PREVIOUS_RELEASE } from "../../model/nodes/levels.js";
import { counted } from "../../model/text/format.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError, unlessFailed } from "../../operations/failure.js";
import { readLevel } from "../../operations/levels.js";
import { currentCluster, listNodes } from "../../operations/objects.js";
import { poll } from "../../operations/poll.js";
import { architectureOf, releaseOf } from "../../packages/version.js";
import { hasAutolock } from "../cluster/list.js";
import type { CommandDefinition } from "../command-maker.js";
import { repeated } from "../command-maker.js";
import { IDENTITY_FLAG, IDENTITY_HELP, readIdentityFiles } from "../context/identity-files.js";
import { CommandError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import { readHosts, targetFlag } from "../hosts/arguments.js";
import { confirmOnTerminal } from "../hosts/confirm.js";
import { problemsText } from "../hosts/problems.js";
import { HostProgress } from "../hosts/progress.js";
import type { Action, Invocation } from "../invocation.js";
import { LocalConnections } from "../local-connections.js";
import { printJson } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { errorColumns } from "../terminal.js";
import { restorePeriod } from "./announce.js";
import { upgradeHost } from "./apply.js";
import { type NodeFacts, readNodes } from "./cluster.js";
import { type Host, type HostFacts, observeHosts } from "./hosts.js";
import { knownHost, rememberHosts, withKnownKeys } from "./known-hosts.js";
import { planUpgrade, type UpgradeStep } from "./plan.js";
import { leftOut, planText } from "./plan-text.js";

const upgrade: Action = async (invocation) => {
  const { terminal, settings } = invocation;
  const named = readHosts(invocation.args);
  const areNamed = named.length > 0;
  const source = new FlagReader(invocation.flags).value("--package", nonEmpty);
  const managers = !areNamed && settings.socket.kind === "ssh" ? settings.socket.hosts : [];
  const hosts: (Host & { expectedId?: string })[] = await observe(invocation, [...named, ...managers]);
  const entries = areNamed && targetFlag(invocation.typed) ? [] : await entriesOf(invocation, hosts, areNamed);
  const socket = sshAddress(entries.map(({ address }) => address));
  const connections = new LocalConnections(
    { ...settings, socket },
    entries.flatMap(({ login }) => login ?? []),
  );
  try {
    const failures = hosts.flatMap(({ label, failure }) =>
      failure === undefined ? [] : about(label).error("ssh", failure),
    );
    if (failures.length > 0 && (areNamed || failures.length === hosts.length)) refuse(invocation, failures);
    const connection = await (entries.length > 0 ? connections.manager() : invocation.connect());
    let nodes = await nodesOf(invocation, connection, entries.length > 0);
    if (!areNamed) {
      await addKnownHosts(invocation, hosts, nodes);
      nodes = await nodesOf(invocation, connection, true);
    }
    const onProgress = (text: string) => terminal.writeError(`${text}\n`);
    const { ownVersion, packageFinder } = await import("../../packages/find.js");
    const finder = packageFinder({ source, env: terminal.env, onProgress });
    const packageOf = ({ system }: HostFacts) =>
      finder({ ...system, architecture: architectureOf(system.architecture)! });
    // Only the package that --package names says which version it is.
    const sample = hosts.find(
      ({ facts }) => facts?.installedFormat && architectureOf(facts.system.architecture),
    )?.facts;
    const version = source !== undefined && sample ? (await packageOf(sample)).version : ownVersion();
    const mayDowngrade = invocation.flags.allowDowngrade === true;
    const level = await readLevel(connection);
    const { steps, problems } = planUpgrade(nodes, hosts, { version, areNamed, mayDowngrade, level });
    if (problems.length > 0) refuse(invocation, problems);
    const installs = steps.filter(({ action }) => action === "install");
    const packages = await Promise.all(installs.map(({ host }) => packageOf(host!.facts!)));
    const other = packages.find((one) => one.version !== version);
    if (other)
      throw new CommandError(`--package: ${other.path} has version ${other.version}, and another package ${version}`);
    printWarnings(terminal, [...new Set(packages.flatMap(({ warning }) => warning ?? []))]);
    const isLocking = hasAutolock(await currentCluster(connection));
    terminal.writeError(`${planText(steps, version, level, isLocking, errorColumns(terminal))}\n`);

    const isDryRun = invocation.flags.dryRun === true;
    if (!isDryRun) {
      if (installs.length > 0) {
        if (leftOut(steps).length > 0) terminal.writeError(`Left out:\n${problemsText(leftOut(steps))}\n`);
        await confirmOnTerminal(invocation);
      }
      rememberHosts(terminal.env, steps, areNamed && entries.length > 0 ? undefined : settings.socket);
      const work = steps.filter(({ action }) => action === "check" || action === "install");
      const progress = new HostProgress(
        terminal,
        work.map(({ node }) => node.name),
      );
      for (const step of work) {
        const { node, host } = step;
        const show = (text: string) => progress.show(node.name, text);
        try {
          const found = packages[installs.indexOf(step)];
          await upgradeHost({ invocation, connection, node, login: host!.login!, version, package: found, show });
        } catch (error) {
          if (!(error instanceof ClientError)) throw error;
          show("failed");
          const text = error instanceof SshError ? error.reason : error.message;
          terminal.writeError(`\n${problemsText([about(node.name).error("failed", text)])}`);
          await restorePeriod(connection).catch(({ message }: Error) =>
            printWarnings(terminal, [
              `cannot reset the heartbeat period, which the upgrade had lengthened to 40 s; ${message}; with that period, the cluster takes longer to notice a failed host; to reset the period, run the upgrade again`,
            ]),
          );
          throw new CommandError("the upgrade has stopped; run the same command again to continue");
        }
      }
      if (work.length > 0) terminal.writeError("\n");
      await restorePeriod(connection);
    }
    report(invocation, steps, version, isDryRun);
  } finally {
    connections.close();
    await Promise.all(hosts.map(({ login }) => login?.close()));
  }
};

/** Logs in with the key files of the command line, or else with those of the contexts. */
function observe({ terminal, flags }: Invocation, addresses: readonly SshHost[]): Promise<Host[]> {
  return observeHosts(terminal, withKnownKeys(terminal.env, addresses, readIdentityFiles(new FlagReader(flags))));
}

/**
 * Chooses the managers through which the cluster is read; with none, the context says how. A named manager says which cluster is meant. One that is
 * too old for this tsctl may have been left behind by its cluster, so it is the last choice.
 */
async function entriesOf(invocation: Invocation, hosts: readonly Host[], areNamed: boolean): Promise<Host[]> {
  const managers = hosts.filter(({ facts }) => facts?.isManager);
  const recent = managers.filter(({ facts }) => !isBeforeRelease(facts!.installed, PREVIOUS_RELEASE));
  if (recent.length > 0) return recent;
  if (!areNamed || managers.length === 0) return managers;
  const nodes = await unlessFailed(invocation.connect().then((connection) => listNodes(connection)));
  return nodes?.some(({ id }) => id === managers[0]!.facts!.nodeId) ? [] : managers;
}

function refuse({ terminal }: Invocation, problems: readonly Finding[]): never {
  terminal.writeError(problemsText(problems));
  throw new CommandError("the upgrade cannot begin, because of the problems above; nothing was changed");
}

/** @param isPatient whether a manager is known to exist, which an earlier run may just have restarted @throws ClientError */
async function nodesOf(
  { terminal, settings }: Invocation,
  connection: Connection,
  isPatient: boolean,
): Promise<NodeFacts[]> {
  const waitTimeoutMs = isPatient ? settings.timeoutMs : 0;
  let failure: unknown;
  const nodes = await poll({ now: () => terminal.now(), signal: new AbortController().signal, waitTimeoutMs }, () =>
    readNodes(connection).catch((error: unknown) => {
      if (!(error instanceof ClientError)) throw error;
      failure = error;
      return undefined;
    }),
  );
  if (!nodes) throw failure;
  return nodes;
}

/** Logs in to the nodes that are not among the hosts yet, and whose addresses a context has. */
async function addKnownHosts(
  invocation: Invocation,
  hosts: (Host & { expectedId?: string })[],
  nodes: readonly NodeFacts[],
): Promise<void> {
  const { terminal } = invocation;
  const missing = nodes.flatMap(({ id }) => {
    const address = hosts.some(({ facts }) => facts?.nodeId === id) ? undefined : knownHost(terminal.env, id);
    const tried = address && hosts.find(({ label }) => label === formatSshHost(address));
    if (tried) tried.expectedId = id;
    return address && !tried ? [{ id, address }] : [];
  });
  const more = await observe(
    invocation,
    missing.map(({ address }) => address),
  );
  hosts.push(...more.map((host, at) => ({ ...host, expectedId: missing[at]!.id })));
}

/** @throws CommandError unless all nodes have the version, or would have it after a dry run */
function report(invocation: Invocation, steps: readonly UpgradeStep[], version: string, isDryRun: boolean): void {
  const { terminal, settings } = invocation;
  const left = leftOut(steps);
  if (settings.format === "json") {
    const nodes = steps.map(({ node, host, action, reason = "" }) => ({
      id: node.id,
      hostname: node.name,
      host: host?.label ?? "",
      previousVersion: node.version,
      action: action === "install" || action === "leave" ? action : "none",
      reason,
    }));
    printJson(invocation, { version, nodes });
  } else if (left.length === 0 && !isDryRun) {
    terminal.write(
      `The cluster runs tswarm ${releaseOf(version)} on ${steps.length > 1 ? "all " : ""}${counted(steps.length, "node")}.\n`,
    );
  }
  if (left.length === 0) return;
  terminal.writeError(problemsText(left));
  const verb = isDryRun ? "would not get" : left.length === 1 ? "does not have" : "do not have";
  throw new CommandError(`${left.length} of ${counted(steps.length, "node")} ${verb} this version of tswarm`);
}

/** Defines `tsctl upgrade` and its flags. */
export const UPGRADE_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option(IDENTITY_FLAG, IDENTITY_HELP, repeated)
      .option(
        "--package <path>",
        "Package to install, or a folder of packages (default: the package of this tsctl's version)",
      )
      .option(
        "--allow-downgrade",
        "Also downgrade hosts that have a newer version, until the cluster's level has risen",
      )
      .option("--dry-run", "Check the hosts and show the plan, but change nothing")
      .option("-y, --yes", "Do not ask before changing the hosts");
  },
  helpText: `
HOST is [USER@]HOST[:PORT], as for ssh. USER must be root, or be allowed to use sudo.
Without HOST, it upgrades the hosts that the context knows from "tsctl setup"
or from an earlier upgrade. The exit status is 0 only if all nodes have the
version.

Examples:
  tsctl upgrade
  tsctl upgrade root@a root@b root@c`,
  run: upgrade,
};
