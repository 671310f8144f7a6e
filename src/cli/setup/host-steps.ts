/** The steps of setup that run on one host. Each may be repeated. */
import { isIPv6 } from "node:net";
import { SshError } from "../../client/ssh/failure.js";
import type { SshLogin } from "../../client/ssh/login.js";
import { RESTIC_PATH, RESTIC_REMEDY, resticVersionProblem } from "../../model/backups/repository-settings.js";
import { about, type Finding, say } from "../../model/findings/finding.js";
import { jsonOf } from "../../model/text/decode.js";
import type { FindingJson } from "../doctor/json.js";
import { changeHost } from "../hosts/scripts/change.js";
import { installOnHost } from "../hosts/scripts/install.js";
import { SCRIPT_HEAD } from "../hosts/scripts/system.js";
import { blockedPaths } from "./blocked-paths.js";
import { packageOf } from "./host-checks.js";
import type { HostPlan, SetupPlan } from "./plan.js";
import { OPEN_UFW, ufwArguments } from "./ufw.js";

export interface HostWork {
  readonly plan: HostPlan;
  readonly login: SshLogin;
  /** The path of the package, if the host needs it. */
  readonly file: string | undefined;
  readonly show: (text: string) => void;
}

const NO_ANSWER = /Deadline exceeded|ECONNREFUSED|EHOSTUNREACH|ENETUNREACH/;

const START = `for unit in docker.service tswarm-manager.path tswarmd.service; do
  systemctl cat $unit >/dev/null 2>&1 || continue
  systemctl is-enabled --quiet $unit || systemctl enable --quiet $unit || :
  systemctl start $unit || fail "$unit does not start; on the host, run \\"journalctl -u $unit\\""
done`;

/** Installs and starts what the host lacks, and makes sure that it can be a node. @throws SshError */
export async function prepareHost({ plan, login, file, show }: HostWork, all: SetupPlan): Promise<void> {
  const { facts } = plan;
  const packages = plan.programs.map((program) => packageOf(facts, program)!);
  if (file !== undefined || packages.length > 0) {
    await installOnHost(login, { format: facts.system.format, file, packages, onStep: show });
  }
  show("starting Docker and tswarm");
  await changeHost(login, START);
  if (facts.firewall === "ufw") {
    show("opening ports in ufw");
    await changeHost(login, OPEN_UFW, { args: ufwArguments(facts, all, otherAddresses(plan, all)) });
  }
  if (joinsGroup(plan)) await changeHost(login, 'usermod --append --groups tswarm-manager "$SUDO_USER"');
  if (plan.advertise === undefined) return;
  if (plan.gatewaySubnet) await changeHost(login, 'tsctl net gateway "$1" >/dev/null', { args: [plan.gatewaySubnet] });
  show("checking the kernel");
  const { usable, verdict } = await askDoctor(login);
  if (!usable) throw new SshError(login.host, `${verdict}; on the host, run "tsctl doctor"`);
}

function otherAddresses(plan: HostPlan, all: SetupPlan): string[] {
  return all.addresses.filter((address) => address !== plan.address);
}

/** Later commands have no way to give sudo a password. */
export function joinsGroup({ isManager, facts }: HostPlan): boolean {
  return isManager && facts.needsSudoPassword;
}

/** A node prefers IPv4 for its tunnels, also if it gets such an address only later, and its own to a router's. */
export function addressFlags({ advertise, address, isTranslated }: HostPlan): string[] {
  return ["--advertise-addr", advertise!, ...(isIPv6(address) || isTranslated ? ["--data-path-addr", address] : [])];
}

/** @param flags further flags of `tsctl init` @throws SshError */
export async function createCluster({ plan, login, show }: HostWork, flags: readonly string[]): Promise<void> {
  const args = [...addressFlags(plan), ...flags];
  await changeHost(login, 'step creating the cluster; tsctl init "$@" >/dev/null', { args, onStep: show });
}

/** Joins as a worker. @returns the ID of the node @throws SshError */
export async function joinCluster(work: HostWork, token: string, managers: readonly string[]): Promise<string> {
  const script = 'step joining; tsctl join --token-file - --format json "$@"';
  const args = [...addressFlags(work.plan), ...managers];
  const output = await changeHost(work.login, script, { args, input: `${token}\n`, onStep: work.show }).catch(
    (error: unknown) => {
      if (!(error instanceof SshError && NO_ANSWER.test(error.reason))) throw error;
      const remedy =
        "allow traffic between the hosts, also in your provider's firewall; the ports are listed in docs/firewalls.md";
      throw new SshError(work.login.host, `this host gets no answer from ${managers.join(", ")}; ${remedy}`);
    },
  );
  return (jsonOf(output.slice(output.indexOf("{"))) as { nodeId: string }).nodeId;
}

/** Says what lets the traffic of the cluster and of its HTTPS proxy through the host's firewall. @throws SshError */
export async function firewallAdvice({ plan, login }: HostWork, all: SetupPlan): Promise<Finding[]> {
  // The host knows no node that has yet to join.
  const flags = otherAddresses(plan, all).flatMap((address) => ["--node-addr", address]);
  const { firewall, gossip, ingress } = await askDoctor(login, flags);
  return blockedPaths(plan.facts.label, [...firewall, ...gossip, ...ingress], flags.length > 0);
}

/** Says what is wrong with the restic that a host has now. The system's own may be too old. @throws SshError */
export async function resticWarnings({ plan, login }: HostWork): Promise<Finding[]> {
  const script = `${SCRIPT_HEAD}PATH=${RESTIC_PATH}; has restic || exit 3; restic version || :`;
  const { status, stdout } = await login.run(script);
  const problem = status === 0 ? resticVersionProblem(stdout) : undefined;
  const advice = say`before you use backups, ${RESTIC_REMEDY}`;
  return problem ? [about(plan.facts.label).warning("old-restic", say`the host's restic ${problem}`, advice)] : [];
}

interface DoctorReport {
  readonly usable: boolean;
  readonly verdict: string;
  readonly firewall: readonly FindingJson[];
  readonly gossip: readonly FindingJson[];
  readonly ingress: readonly FindingJson[];
}

async function askDoctor(login: SshLogin, args: readonly string[] = []): Promise<DoctorReport> {
  const { stdout } = await login.run(`${SCRIPT_HEAD}tsctl doctor --format json "$@"`, { args, asRoot: true });
  const report = jsonOf(stdout) as DoctorReport | undefined;
  if (!report) throw new SshError(login.host, 'the check of the host failed; on the host, run "tsctl doctor"');
  return report;
}
