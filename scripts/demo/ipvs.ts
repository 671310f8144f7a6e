/** The steps of the demo that show the IPVS driver: fwmark services and MARK rules, as Docker Swarm has them. */
import { initAndJoin } from "./formation.js";
import { type Shop, showOverview, tsctl } from "./shop.js";

const MANGLE_TABLE = "tswarm-mangle";

export function formIpvsCluster(shop: Shop): Promise<void> {
  return initAndJoin(shop, "worker", "--load-balancer", "ipvs");
}

export async function createWeb(shop: Shop): Promise<void> {
  shop.stage.title("A service with a published port");
  await tsctl(shop, [
    ...["service", "create", "--name", "web", "--replicas", "3", "--publish", "8080:80"],
    ...["--env", "TASK_NAME={{.Task.Name}}", ...shop.workload.first],
  ]);
}

export async function showIpvs(shop: Shop): Promise<void> {
  const { cluster, stage } = shop;
  const { name } = cluster.hosts[0]!;
  stage.title(`What tsctl and the kernel of ${name} say`);
  const inside = ["ip", "netns", "exec", `tsw-${cluster.nodeId(name).slice(0, 8)}-sbx-ingress`];
  const show = (...words: readonly string[]) => {
    const command = [...inside, ...words];
    const output = cluster.run(name, command);
    stage.command(name, command, output);
    return output;
  };
  // In User-Mode Linux, the nodes need longer than the default to read their kernels.
  await showOverview(shop, "web", "--timeout", "3m");
  const services = show("ipvsadm", "-ln");
  // Where the kernel has nf_tables, the marks are in a map there. Otherwise they are in iptables' rules, or in sets that those refer to.
  const hasMap = cluster.run(name, [...inside, "sh", "-c", "nft list tables || true"]).includes(MANGLE_TABLE);
  const rules = hasMap ? show("nft", "list", "table", "ip", MANGLE_TABLE) : show("iptables", "-t", "mangle", "-S");
  const sets = rules.includes("--map-set") ? show("ipset", "save") : "";
  const [, mark, destinations = ""] = /^FWM +(\d+) rr.*\n((?: +->.*\n)+)/m.exec(services) ?? [];
  stage.check(`the fwmark service ${mark} has the three tasks`, destinations.match(/Masq/g)?.length === 3);
  stage.check("the mangle table marks the packets to port 8080", /\b8080\b/.test(rules + sets) && /mark/i.test(rules));
}
