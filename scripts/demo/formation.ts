/**
 * The step of the demo in which three hosts become a cluster: `tsctl init` and `tsctl join`, after which each node has its certificates and runs two
 * processes.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { join, resolve } from "node:path";
import { type Shop, showList, tsctl } from "./shop.js";

const CONTROL = resolve(import.meta.dirname, "../../src/cli/main.js");

export async function formCluster(shop: Shop): Promise<void> {
  await initAndJoin(shop, "manager");
  showIdentity(shop);
}

/** @param role that of the hosts which join */
export async function initAndJoin(
  shop: Shop,
  role: "manager" | "worker",
  ...initFlags: readonly string[]
): Promise<void> {
  const { cluster, stage } = shop;
  stage.title("Two commands make a cluster of them");
  const [first, ...others] = cluster.hosts;
  await Promise.all(cluster.hosts.map((host) => cluster.startWaiting(host.name)));
  await tsctl(shop, ["init", "--advertise-addr", "eth0", ...initFlags], first!.name);
  const shown = cluster.control(["join-token", role], first!.name);
  const line = /^ +tsctl (join .*)$/m.exec(shown)?.[1];
  if (!line) throw new Error("no line to join by was printed");
  for (const host of others) {
    const begun = performance.now();
    await tsctl(shop, line.split(" "), host.name);
    const seconds = (performance.now() - begun) / 1000;
    stage.check(`${host.name} is a node after ${seconds.toFixed(1)} s`, true);
  }
  await cluster.untilReady();
  await showList(shop, ["node", "ls"], first!.name);
}

/** Shows the users of the processes, and that a client without a certificate is refused. */
function showIdentity({ cluster, stage }: Shop): void {
  const { name } = cluster.hosts[0]!;
  const address = cluster.remoteAddress(name);
  stage.title("Everybody has a certificate, and a stranger is refused");
  const state = cluster.stateDir(name);
  const agent = describe("agent", cluster.pid(name), state);
  const manager = describe("manager", cluster.managerPid(name)!, join(state, "manager"));
  stage.say(`${agent}\n${manager}`);
  stage.check(
    "the agent is root and a worker, the manager neither",
    /as root .*swarm-worker/.test(agent) && /as nobody .*swarm-manager/.test(manager),
  );
  const stranger = ["env", `TSWARM_HOST=${address}`, process.execPath, CONTROL, "node", "ls"];
  const { status, stderr } = spawnSync(
    "nsenter",
    [`--net=/run/netns/${cluster.host("client").namespace}`, ...stranger],
    {
      encoding: "utf8",
    },
  );
  stage.command("client", ["tsctl", "-s", address, "node", "ls"], stderr);
  stage.check("without a certificate nobody gets in", status !== 0 && /Permission denied/.test(stderr));
}

/** Describes a process in one line: its program, its user, and the subject of its certificate. */
function describe(what: string, pid: number, folder: string): string {
  const user = execFileSync("ps", ["-o", "user=", "-p", String(pid)], { encoding: "utf8" }).trim();
  const file = join(folder, "certificates", "swarm-node.crt");
  const facts = execFileSync("openssl", ["x509", "-in", file, "-noout", "-subject", "-enddate"], { encoding: "utf8" });
  const [, unit, end] = /OU = ([\w-]+).*notAfter=(\w+ +\d+) /s.exec(facts) ?? [];
  return `  ${what.padEnd(8)} runs as ${user.padEnd(7)} certificate: ${unit}, until ${end}`;
}
