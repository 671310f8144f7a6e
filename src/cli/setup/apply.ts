/** Carries out the plan of setup. All hosts take each step at the same time, and a failure ends the run after that step. */

import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { SshError } from "../../client/ssh/failure.js";
import { ENCRYPTION_NAMES } from "../../model/encryption/node-encryption.js";
import { about, type Finding } from "../../model/findings/finding.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { changeNode } from "../../operations/nodes/change-node.js";
import { currentCluster, listNodes, readManagerStatus } from "../../operations/objects.js";
import { patientConnection } from "../../operations/patient-connection.js";
import { poll } from "../../operations/poll.js";
import { waitForSwitch } from "../cluster/load-balancer.js";
import { CommandError, ExitCode } from "../failure.js";
import { problemsText } from "../hosts/problems.js";
import type { HostProgress } from "../hosts/progress.js";
import { INGRESS_ENABLE_COMMAND } from "../ingress/enable.js";
import type { Action, Invocation } from "../invocation.js";
import { NET_CHECK_COMMAND } from "../net/check/check.js";
import { printWarnings } from "../render/warnings.js";
import { whyNotReady } from "./cluster.js";
import { declineEncryption, ENCRYPTION_INIT_FLAGS, settleEncryption } from "./encryption.js";
import {
  createCluster,
  firewallAdvice,
  type HostWork,
  joinCluster,
  prepareHost,
  resticWarnings,
} from "./host-steps.js";
import type { SetupOptions, SetupPlan } from "./plan.js";
import { settlePublicAddresses } from "./public-addresses.js";

const READY_TIMEOUT_MS = 60_000;
const NETWORK_TIMEOUT_MS = 20_000;
const AGAIN = "run the same command again to continue";

export interface Setup {
  /** Its connection leads to a manager of the cluster, once there is one. */
  readonly invocation: Invocation;
  readonly plan: SetupPlan;
  readonly options: SetupOptions;
  readonly hosts: readonly HostWork[];
  readonly progress: HostProgress;
  saveContext(managers: readonly HostWork[], ids: ReadonlyMap<HostWork, string>): void;
}

/** @throws ClientError */
export async function applySetup(setup: Setup): Promise<void> {
  const { invocation, plan, options, hosts, progress } = setup;
  const { terminal } = invocation;
  await onEach(setup, hosts, (host) => prepareHost(host, plan).then(() => host.show("prepared")));
  const founders = plan.isNew ? hosts.slice(0, 1) : [];
  const initFlags = [
    ...(plan.encrypts ? ENCRYPTION_INIT_FLAGS : []),
    ...(options.mayEncrypt ? [] : ["--network-encryption", "none"]),
    ...(plan.loadBalancer === "auto" ? [] : ["--load-balancer", plan.loadBalancer]),
  ];
  await onEach(setup, founders, (host) => createCluster(host, initFlags));
  const connection = await invocation.connect();
  const reader = patientConnection(connection, waitOptions(invocation));
  const ids = new Map(hosts.map((host) => [host, host.plan.facts.node?.nodeId ?? ""]));
  for (const host of founders) ids.set(host, (await readManagerStatus(reader))?.nodeId ?? "");
  const allManagers = hosts.filter((host) => host.plan.isManager);
  const formerManagers = allManagers.filter((host) => !host.plan.isPromoted);
  setup.saveContext(formerManagers, ids);

  if (!options.mayEncrypt) await declineEncryption(reader);

  // Hosts join as workers, so that no manager is added before the network is known to work.
  const joining = hosts.filter((host) => host.plan.advertise !== undefined && !founders.includes(host));
  const token = (await currentCluster(reader)).rootCa?.joinTokens?.worker ?? "";
  const managers = (await listNodes(reader)).flatMap(({ managerStatus }) => managerStatus?.addr ?? []);
  await withFirewallAdvice(setup, () =>
    onEach(setup, joining, async (host) => void ids.set(host, await joinCluster(host, token, managers))),
  );
  await waitForNodes(setup, reader, ids, false);
  progress.end();
  await checkLoadBalancer(setup, reader);

  const say = (text: string) => terminal.writeError(`${text}\n`);
  await withFirewallAdvice(setup, async () => {
    const kind = await settleEncryption(connection, {
      say,
      signal: new AbortController().signal,
      giveUp: !options.mayEncrypt,
    });
    if (kind) say(`networks are encrypted with ${ENCRYPTION_NAMES[kind]}`);
  });
  if (plan.addresses.length > 1) await checkNetwork(invocation);
  const nodes = await listNodes(reader);
  const promoted = hosts.filter((host) => host.plan.isPromoted);
  await onEach(setup, promoted, async (host) => {
    host.show("becoming a manager");
    const node = nodes.find(({ id }) => id === ids.get(host))!;
    await changeNode(connection, node, (spec) => ({ ...spec, desiredRole: NodeRole.MANAGER }));
  });
  await withFirewallAdvice(setup, () => waitForNodes(setup, reader, ids, true));
  progress.end();
  setup.saveContext(allManagers, ids);

  if (plan.hasProxy) await runCommand(invocation, INGRESS_ENABLE_COMMAND.run, { email: options.email, quiet: true });
  const ofRestic = await Promise.all(hosts.map((host) => resticWarnings(host).catch(() => [])));
  const warnings = [...ofRestic.flat(), ...(await firewallProblems(setup))];
  if (warnings.length > 0) terminal.writeError(`\nWarnings:\n${problemsText(warnings)}`);
  await settlePublicAddresses(terminal, connection, new Map([...ids].map(([{ login }, id]) => [id, login.host])));
}

function waitOptions({ terminal, settings }: Invocation) {
  const waitTimeoutMs = settings.waitTimeoutMs ?? READY_TIMEOUT_MS;
  return { now: () => terminal.now(), signal: new AbortController().signal, waitTimeoutMs };
}

/** Only a node that has tried the driver knows whether it works. @throws CommandError if the flag has asked for it */
async function checkLoadBalancer({ invocation, plan, options }: Setup, connection: Connection): Promise<void> {
  if (plan.loadBalancer === "auto") return;
  try {
    await waitForSwitch(invocation, connection, plan.loadBalancer);
  } catch (error) {
    if (options.loadBalancer || !(error instanceof CommandError)) throw error;
    printWarnings(invocation.terminal, [error.message]);
  }
}

/** Nodes need a moment to build a network that they have just got, so only the last attempt is shown. @throws CommandError */
async function checkNetwork(invocation: Invocation): Promise<void> {
  const { terminal } = invocation;
  terminal.writeError("checking the network between the nodes\n");
  let report = "";
  const writeError = (text: string) => {
    report += text;
  };
  const hasPassed = await poll({ ...waitOptions(invocation), waitTimeoutMs: NETWORK_TIMEOUT_MS }, async () => {
    report = "";
    const quiet = { ...invocation, terminal: { ...terminal, writeError } };
    const status = await runCommand(quiet, NET_CHECK_COMMAND.run, {});
    return status === ExitCode.success || undefined;
  });
  terminal.writeError(report);
  if (!hasPassed)
    throw new CommandError(
      `the network check failed, because packets between the nodes are lost; correct the problems above, and ${AGAIN}`,
    );
}

/** Runs another command of tsctl, whose output is part of the progress. */
async function runCommand(invocation: Invocation, run: Action, flags: Invocation["flags"]): Promise<number> {
  const terminal = { ...invocation.terminal, write: invocation.terminal.writeError, isScreen: false };
  const settings = { ...invocation.settings, format: "table" as const };
  return (await run({ ...invocation, terminal, settings, args: [], flags })) ?? ExitCode.success;
}

/** Lets the step end on all hosts before it reports failures. @throws CommandError */
async function onEach(
  setup: Setup,
  hosts: readonly HostWork[],
  step: (host: HostWork) => Promise<void>,
): Promise<void> {
  const problems: Finding[] = [];
  await Promise.all(
    hosts.map((host) =>
      step(host).catch((error: unknown) => {
        if (!(error instanceof ClientError)) throw error;
        host.show("failed");
        const text = error instanceof SshError ? error.reason : error.message;
        problems.push(about(host.plan.facts.label).error("step-failed", text.replace(/^tsctl: /, "")));
      }),
    ),
  );
  if (problems.length > 0) fail(setup, problems);
}

function fail({ invocation, progress }: Setup, problems: readonly Finding[]): never {
  progress.end();
  invocation.terminal.writeError(`\n${problemsText(problems)}`);
  throw new CommandError(`setup has not finished; ${AGAIN}`);
}

/** @param hasRoles whether those that are to be managers have been promoted */
async function waitForNodes(
  setup: Setup,
  connection: Connection,
  ids: ReadonlyMap<HostWork, string>,
  hasRoles: boolean,
): Promise<void> {
  let problems: Finding[] = [];
  await poll(waitOptions(setup.invocation), async () => {
    const nodes = await listNodes(connection);
    problems = [...ids].flatMap(([host, id]) => {
      const { isManager, facts, advertise } = host.plan;
      const node = nodes.find((one) => one.id === id);
      const text = whyNotReady(node, hasRoles && isManager);
      if (text !== undefined) return about(facts.label).error("not-ready", text);
      if (hasRoles) host.show(`ready, as a ${isManager ? "manager" : "worker"}`);
      else host.show(advertise === undefined ? "in the cluster" : "joined");
      return [];
    });
    return problems.length === 0 || undefined;
  });
  if (problems.length > 0) fail(setup, problems);
}

/** When nodes do not reach each other, names the rules of their firewalls that are in the way. */
async function withFirewallAdvice(setup: Setup, step: () => Promise<void>): Promise<void> {
  try {
    await step();
  } catch (error) {
    if (error instanceof CommandError)
      setup.invocation.terminal.writeError(problemsText(await firewallProblems(setup)));
    throw error;
  }
}

async function firewallProblems({ hosts, plan: all }: Setup): Promise<Finding[]> {
  const filtering = hosts.filter(({ plan }) => !["", "ufw"].includes(plan.facts.firewall));
  return (await Promise.all(filtering.map((host) => firewallAdvice(host, all).catch(() => [])))).flat();
}
