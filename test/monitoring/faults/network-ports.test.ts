/** Ports that a host's firewall closes, and a link that loses a share of its packets. */
import { join } from "node:path";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { BUILD } from "../../../scripts/fabric/programs.js";
import { STEADY_LEADER, webServer } from "../../cluster/with-cluster.js";
import { type Fault, runSuggested, testFaults, untilProblems } from "./fault.js";

const tsctl = (cluster: Cluster, line: string, ...more: readonly string[]) =>
  cluster.control([...line.split(" "), ...more]);
const oneLine = (text: string) => text.replace(/[\s\\]+/g, " ");

/** @returns what removes the rule */
function addRule(cluster: Cluster, hook: string, rule: string): () => void {
  cluster.run("host2", [
    "nft",
    `table inet mine { chain ${hook}s { type filter hook ${hook} priority 0; ${rule}; }; }`,
  ]);
  return () => cluster.run("host2", ["nft", "delete table inet mine"]);
}

/** Asks for the checks of host2 from another host, with a new client certificate. */
function doctorAs(cluster: Cluster, name: string, ...flags: readonly string[]): string {
  const file = join(cluster.directory, `${name}.pem`);
  tsctl(cluster, `cluster client-certificate ${name} --output ${file}`, ...flags);
  const client = [process.execPath, join(BUILD, "src/cli/main.js"), "-s", cluster.remoteAddress("host1")];
  const command = [...client, "--certificate", file, "doctor", "--node", "host2", "--format", "json"];
  return cluster.run("host3", ["sh", "-c", '"$@" 2>&1; true', "sh", ...command]);
}

const FAULTS: readonly Fault[] = [
  {
    name: "a firewall that rejects port 443, until it admits some clients",
    async cause(cluster) {
      tsctl(cluster, "ingress enable --detach --email a@example.com --acme-directory https://127.0.0.1:1/");
      const route = "--http-host shop.test --http-port 80 --http-certificate private";
      tsctl(cluster, `service create --detach --name shop ${route}`, ...webServer());
      return addRule(cluster, "input", "tcp dport 443 reject");
    },
    problem: /^node host2: its firewall closes port 443\/tcp: no client reaches shop.test .* rule 1 of chain inputs/,
    command: /^tsctl doctor --node host2$/,
    async helps(command, cluster, t) {
      t.regex(oneLine(cluster.outcome(["why", "shop.test"]).stdout), /its firewall closes port 443/);
      const { output } = runSuggested(cluster, command);
      t.log(output);
      t.regex(oneLine(output), /nft insert rule inet mine inputs tcp dport 443 accept/);
      t.like(JSON.parse(doctorAs(cluster, "anna")).ingress.at(-1), { name: "HTTPS 443/tcp", state: "warn" });
      t.regex(doctorAs(cluster, "reader", "--read-only"), /^tsctl: .*certificate/);
      cluster.run("host2", ["nft", "insert rule inet mine inputs ip saddr 192.0.2.0/24 tcp dport 443 accept"]);
      await untilProblems(cluster, "the problem ends", (all) => all.every(({ kind }) => kind !== "port-closed"));
    },
  },
  {
    name: "a firewall that drops the packets of a published port",
    async cause(cluster) {
      tsctl(cluster, "service create --detach --name web --publish 8080:80", ...webServer());
      return addRule(cluster, "forward", "tcp dport 8080 drop");
    },
    problem: /^node host2: its firewall closes port 8080\/tcp: no other host reaches web .* rule 1 of chain forwards/,
    command: /^tsctl doctor --node host2$/,
    helps: /published port 8080\/tcp: blocked by nft inet mine/,
  },
  {
    name: "a node that loses 15 % of its packets",
    cause: async (cluster) => addRule(cluster, "prerouting", "iif eth0 numgen random mod 100 < 15 drop"),
    problem: /^node host2: [12]?\d % of the packets are lost between host2 and host\d.* host\d: \d+ of \d+ probes/,
    command: /^ssh \S+ ip -s link$/,
    async helps(command, cluster, t) {
      t.regex(runSuggested(cluster, command).output, /eth0/);
      const { status, output } = runSuggested(cluster, "tsctl net check");
      t.log(output);
      t.is(status, 1);
      t.regex(output, /host2 .* \d+ % packet loss/);
      t.notRegex(output, /allow|MTU/);
    },
  },
];

testFaults("fo", { hosts: ["host1", "host2", "host3"], ownMounts: true, daemonArguments: STEADY_LEADER }, FAULTS);
