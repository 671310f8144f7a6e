/** Implements `tsctl setup`: observes the hosts, shows the plan, and applies it. */

import { sshAddress } from "../../client/socket-address.js";
import { SshError } from "../../client/ssh/failure.js";
import { formatSshHost } from "../../client/ssh/host.js";
import { about, type Finding } from "../../model/findings/finding.js";
import { isEmailAddress } from "../../model/ingress/email-address.js";
import { rangeOf } from "../../model/network/address.js";
import { DRIVER_CHOICES } from "../../model/network/load-balancing.js";
import { ipv4Of } from "../../model/network/nat.js";
import { counted } from "../../model/text/format.js";
import type { Architecture } from "../../packages/version.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { readContexts } from "../context/contexts.js";
import { IDENTITY_FLAG, IDENTITY_HELP, readIdentityFiles, withIdentityFiles } from "../context/identity-files.js";
import { checkContextName, checkContextsWritable, saveNodeHosts, saveSshContext } from "../context/save.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import { readHosts, targetFlag } from "../hosts/arguments.js";
import { confirmOnTerminal } from "../hosts/confirm.js";
import { logInAll, type RootLogin } from "../hosts/logins.js";
import { problemsText } from "../hosts/problems.js";
import { HostProgress } from "../hosts/progress.js";
import type { Action, Invocation } from "../invocation.js";
import { LocalConnections, sshSettings } from "../local-connections.js";
import { printJson } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { errorColumns } from "../terminal.js";
import { oneOf, parseWhole } from "../values/amount.js";
import { parseGatewaySubnet } from "../values/gateway-subnet.js";
import { applySetup } from "./apply.js";
import { readCluster } from "./cluster.js";
import { chooseContext } from "./context.js";
import { systemProblem } from "./host-checks.js";
import { type HostFacts, observeHost } from "./observe.js";
import { managerToAsk, planSetup } from "./plan.js";
import { planText } from "./plan-text.js";

const MAX_HOSTS = 50;
const MAX_MANAGERS = 7;

type Request = ReturnType<typeof readRequest>;

const setup: Action = async (invocation) => {
  const request = readRequest(invocation);
  if (!request.isDryRun) checkContextsWritable(invocation.terminal.env);
  const attempts = await logInAll(invocation.terminal, request.hosts);
  const logins = attempts.filter((one): one is RootLogin => !(one instanceof SshError));
  try {
    const progress = new HostProgress(invocation.terminal, request.hosts.map(formatSshHost));
    const found = await Promise.all(attempts.map((one) => (one instanceof SshError ? one : observe(one, progress))));
    progress.end();
    const failed = found.flatMap((one, at) =>
      one instanceof SshError ? about(formatSshHost(request.hosts[at]!)).error("ssh", one.reason) : [],
    );
    if (failed.length > 0) refuse(invocation, failed);
    await planAndApply(invocation, request, logins, found as HostFacts[], progress);
  } finally {
    await Promise.all(logins.map((login) => login.close()));
  }
};

async function observe(login: RootLogin, progress: HostProgress): Promise<HostFacts | SshError> {
  const show = (text: string) => progress.show(formatSshHost(login.host), text);
  try {
    const facts = await observeHost(login, show);
    show(`${facts.system.name}, ${facts.system.architecture}`);
    return facts;
  } catch (error) {
    if (error instanceof SshError) return error;
    throw error;
  }
}

function refuse({ terminal }: Invocation, problems: readonly Finding[]): never {
  terminal.writeError(`\n${problemsText(problems)}`);
  throw new CommandError("setup cannot begin until the problems above are fixed; nothing was changed");
}

async function planAndApply(
  outer: Invocation,
  request: Request,
  logins: readonly RootLogin[],
  facts: readonly HostFacts[],
  progress: HostProgress,
): Promise<void> {
  const { terminal, settings } = outer;
  const asked = managerToAsk(facts);
  const entry = logins[asked ? facts.indexOf(asked) : 0]!;
  const socket = sshAddress([entry.host]);
  const connections = new LocalConnections({ ...settings, socket }, [entry], sshSettings(terminal, false));
  const invocation = { ...outer, settings: { ...settings, socket }, connect: () => connections.manager() };
  try {
    const cluster = asked && (await readCluster(await invocation.connect(), asked.node!.nodeId));
    const onProgress = (text: string) => terminal.writeError(`${text}\n`);
    const { ownVersion, packageFinder } = await import("../../packages/find.js");
    const finder = packageFinder({ source: request.package, env: terminal.env, onProgress });
    const packageOf = ({ system }: HostFacts) =>
      finder({ ...system, architecture: system.architecture as Architecture });
    // Only the package that --package names says which build it is.
    const sample = request.package === undefined ? undefined : facts.find((host) => !systemProblem(host));
    const options = { ...request, version: sample ? (await packageOf(sample)).version : ownVersion() };
    const plan = planSetup(facts, cluster, options);
    if (plan.problems.length > 0) refuse(invocation, plan.problems);
    const contexts = readContexts(terminal.env);
    const context = chooseContext(contexts, request.hosts, facts[0]!.hostname, request.name, plan.isNew);
    const packages = await Promise.all(
      plan.hosts.map((host) => (host.installsTswarm ? packageOf(host.facts) : undefined)),
    );
    printWarnings(terminal, [...new Set(packages.flatMap((one) => one?.warning ?? []))]);
    const { current } = readContexts(terminal.env);
    const former = current === "" || current === context.name ? undefined : current;
    terminal.writeError(`\n${planText(plan, options, context.name, former, errorColumns(terminal))}\n`);
    if (!request.isDryRun) {
      await confirmOnTerminal(invocation);
      const hosts = plan.hosts.map((host, at) => ({
        plan: host,
        login: logins[at]!,
        file: packages[at]?.path,
        show: (text: string) => progress.show(host.facts.label, text),
      }));
      const applying = applySetup({
        invocation,
        plan,
        options,
        hosts,
        progress,
        saveContext(managers, ids) {
          saveSshContext(terminal.env, context.name, [...managers.map(({ login }) => login.host), ...context.kept]);
          const nodes = [...ids].flatMap(([{ login }, id]) => (id === "" ? [] : [[id, login.host] as const]));
          saveNodeHosts(terminal.env, context.name, nodes);
        },
      });
      // The context is saved early, so a setup that fails may have switched it too.
      await applying.finally(() => {
        if (!former || readContexts(terminal.env).current !== context.name) return;
        printWarnings(terminal, [
          `the current context is now ${context.name}; to switch back, run "tsctl context use ${former}"`,
        ]);
      });
      const overriding = ["TSWARM_HOST", "SWARM_SOCKET", "TSWARM_CONTEXT"].filter((name) => terminal.env[name]);
      printWarnings(
        terminal,
        overriding.map(
          (name) => `${name} takes precedence over the current context; to use the new cluster, unset ${name}`,
        ),
      );
    }
    if (settings.format === "json") {
      const hosts = plan.hosts.map(({ facts, address, isManager }) => {
        return { host: facts.label, hostname: facts.hostname, address, role: isManager ? "manager" : "worker" };
      });
      printJson(invocation, { context: context.name, hosts });
    } else if (!request.isDryRun) {
      const size = `${counted(plan.addresses.length, "node")} and ${counted(plan.managers, "manager")}`;
      terminal.write(`The cluster is ready, with ${size}. Its context is ${context.name}.\n`);
    }
  } finally {
    connections.close();
  }
}

/** @throws UsageError */
function readRequest({ args, flags: values, typed, terminal }: Invocation) {
  const flags = new FlagReader(values);
  const target = targetFlag(typed);
  if (target)
    throw new UsageError(
      `${target} cannot be used with setup, which connects by SSH to the hosts in its arguments; omit ${target}; to name the context that setup saves, use --name`,
    );
  if (args.length > MAX_HOSTS)
    throw new UsageError(`name at most ${MAX_HOSTS} hosts, and add the others in a further run`);
  const identityFiles = readIdentityFiles(flags);
  const contexts = Object.values(readContexts(terminal.env).contexts);
  const hosts = readHosts(args).map((host) => withIdentityFiles(host, contexts, identityFiles));
  const name = flags.value("--name", nonEmpty);
  if (name !== undefined) checkContextName(name);
  return {
    hosts,
    name,
    email: flags.value("--email", (text, flag) => {
      if (isEmailAddress(text)) return text;
      throw new UsageError(`${flag}: "${text}" is not an address such as NAME@DOMAIN`);
    }),
    managers: flags.value("--managers", (text, flag) => {
      const count = parseWhole(text, flag, 1, MAX_MANAGERS);
      if (count % 2 === 1) return count;
      throw new UsageError(
        `${flag}: choose an odd number; a cluster with ${count} managers survives no more failures than one with ${count - 1}`,
      );
    }),
    advertise: flags.values("--advertise-addr", (text, flag) => {
      if (text.includes("=")) {
        if (ipv4Of(/^[^=]+=([\d.]+)$/.exec(text)?.[1])) return text;
        throw new UsageError(`${flag}: "${text}" is not HOST=ADDRESS with an IPv4 address that other hosts can reach`);
      }
      if (rangeOf(text) || /^[^\s/:]{1,15}$/.test(text)) return text;
      throw new UsageError(`${flag}: "${text}" is not an interface, a subnet or an address`);
    }),
    gatewaySubnet: flags.value("--gateway-subnet", parseGatewaySubnet),
    mayEncrypt: !flags.has("--no-encryption"),
    loadBalancer: flags.value("--load-balancer", oneOf(...DRIVER_CHOICES)),
    package: flags.value("--package", nonEmpty),
    isDryRun: flags.isSet("--dry-run"),
  };
}

/** Defines `tsctl setup` and its flags. */
export const SETUP_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--email <address>", "Enable the HTTPS proxy, with this contact for its ACME account")
      .option(IDENTITY_FLAG, IDENTITY_HELP, repeated)
      .option("--managers <number>", "Number of managers (default: 3, or 1 with fewer than three hosts)")
      .option(
        "--advertise-addr <network>",
        "Interface, subnet or address by which the hosts reach each other, or HOST=ADDRESS for a host behind 1:1 NAT (repeatable; default: a private network that all hosts share)",
        repeated,
      )
      .option("--gateway-subnet <cidr>", "Subnet of the bridge tswarm0 on each new host (default: an unused one)")
      .option(
        "--no-encryption",
        "Do not encrypt a new cluster's networks, even if its hosts connect over public addresses",
      )
      .option("--load-balancer <driver>", "Load balancer of a new cluster (ipvs, nftables, auto; default: auto)")
      .option("--name <name>", "Name of the context (default: the first host's name)")
      .option(
        "--package <path>",
        "Package to install, or a folder of packages (default: the package of this tsctl's version)",
      )
      .option("--dry-run", "Check the hosts and show the plan, but change nothing")
      .option("-y, --yes", "Do not ask before changing the hosts");
  },
  helpText: `
HOST is [USER@]HOST[:PORT], as for ssh. USER must be root, or be allowed to use sudo.
To add hosts to a cluster, name one of its managers first.

Examples:
  tsctl setup root@a root@b root@c --email YOUR_EMAIL
  tsctl setup root@a root@d
  tsctl setup admin@a admin@b admin@c --advertise-addr tailscale0`,
  run: setup,
};
