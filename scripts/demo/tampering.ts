/** The step of the demo in which kernel state is changed by hand, and repaired. */
import { showsNoDrift } from "../fabric/drift.js";
import { runningTasks, type Shop, showOverview } from "./shop.js";
import { namespacesOfNetwork, sandboxOfTask } from "./task-process.js";

/** The state may be repaired before tsctl has asked for it. */
const ATTEMPTS = 5;

export async function tamper(shop: Shop): Promise<void> {
  const { cluster, stage } = shop;
  stage.title("Somebody tampers with a kernel");
  const [cart] = runningTasks(cluster, "cart");
  const sandbox = sandboxOfTask(cart!.id);
  const [network] = JSON.parse(cluster.control(["network", "inspect", "shop", "--format", "json"])) as { id: string }[];
  const node = cluster.nodeId(cart!.node).slice(0, 8);
  const overlay = namespacesOfNetwork(network!.id).find((name) => name.includes(node))!;
  stage.say(`  cart loses its link and its load balancer, and ${cart!.node} its tunnel to the others:`);
  const damage: readonly (readonly string[])[] = [
    ["ip", "-n", sandbox, "link", "del", "eth0"],
    ["ip", "netns", "exec", sandbox, "nft", "flush", "ruleset"],
    ["ip", "-n", overlay, "link", "set", "vxlan0", "down"],
  ];
  let isSeen = false;
  for (let attempt = 1; attempt <= ATTEMPTS && !isSeen; attempt++) {
    if (attempt > 1) {
      // A node that has not answered in time may still lack its link.
      await cluster.until("everything is healed", () => isWhole(shop));
      stage.say("  healed before tsctl had seen it: once more");
    }
    for (const command of damage) {
      cluster.run(cart!.node, command);
      stage.command(cart!.node, command, "");
    }
    isSeen = /^NODES +PLACE +DRIFT$/m.test((await showOverview(shop, "shop")).stdout);
  }
  stage.check("tsctl sees what is wrong", isSeen);
  const begun = Date.now();
  await cluster.until("everything is healed", () => isWhole(shop));
  stage.check(`healed after ${((Date.now() - begun) / 1000).toFixed(1)} s`, true);
}

function isWhole({ cluster }: Shop): boolean {
  return showsNoDrift(cluster.control(["net", "inspect", "shop"]));
}
