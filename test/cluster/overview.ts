/** Reads the overview of `net inspect` as a person does, for a healthy service with two ports and three replicas. */
import type { ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { webServer } from "./with-cluster.js";

export async function overviewFitsScreen(t: ExecutionContext, cluster: Cluster): Promise<void> {
  cluster.control(["network", "create", "front"]);
  cluster.control([
    ...["service", "create", "--name", "web", "--replicas", "3", "--network", "front"],
    ...["--publish", "8080:80", "--publish", "8443:80", ...webServer()],
  ]);
  let text = "";
  const untilVerdict = (name: string, verdict: string): Promise<void> =>
    cluster
      .until(verdict, async () => {
        text = (await cluster.onScreen(["net", "inspect", name])).stdout;
        return text.startsWith(`${verdict}\n`) && text.match(/^web\.\d +host\d +33% /gm)?.length === 3;
      })
      .finally(() => t.log(text));
  await untilVerdict("ingress", "Network ingress is reachable on all 3 nodes.");
  await untilVerdict("front", "Network front is reachable on all 3 nodes.");
  t.regex(text, /^web 10\.[\d.]+ +all 3 +caller → local task or VXLAN$/m);
  await untilVerdict("web", "web is reachable on all 3 nodes.");
  const lines = text.trimEnd().split("\n");
  t.true(lines.length <= 25 && lines.every(({ length }) => length <= 80));
  t.regex(text, /^\*:8443->80\/tcp +all 3 +(direct, or ingress sandbox → VXLAN|ingress sandbox .*not direct)/m);
  t.notRegex(text, /WANTED|LISTENS ON/);

  const withTables = /^web .*\n[\s\S]*\nService web .*\n[\s\S]*LISTENS ON[\s\S]*\nhost3: load balancer [\s\S]*WANTED/;
  t.regex(cluster.control(["net", "inspect", "web"]), withTables, "a pipe gets the tables");
  const onScreen = (await cluster.onScreen(["net", "inspect", "web", "--tables"])).stdout;
  t.regex(onScreen.replace("\nhost3:\n ", "\nhost3:"), withTables);
  cluster.control(["service", "rm", "web"]);
  await cluster.until("the network is removed", () => cluster.outcome(["network", "rm", "front"]).status === 0);
}
