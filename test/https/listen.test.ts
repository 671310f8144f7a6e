/** Tests a route that answers only at a node's address on a second link, which stands for a VPN. Needs root. */
import test from "ava";
import { CA, CLIENT } from "./bed.js";
import { useHttpsBed } from "./use-bed.js";

const bed = useHttpsBed(test, "hn", { hosts: ["host1", "host2"] });
const SHOP = "shop.example.test";
const WIKI = "wiki.example.test";
const VPN = { node: "10.88.0.1", client: "10.88.0.2", prefix: "10.88.0.0/24" };
const LISTEN = `${VPN.prefix},fd88::1`;
const REFUSED = "403 This route is not served at this address";

test.serial.before(async () => {
  const { cluster } = bed();
  const client = cluster.host(CLIENT).namespace;
  cluster.run("host1", ["ip", "link", "add", "vpn0", "type", "veth", "peer", "name", "vpn0", "netns", client]);
  for (const [host, address, last] of [
    ["host1", VPN.node, 1],
    [CLIENT, VPN.client, 2],
  ] as const) {
    cluster.run(host, ["sysctl", "-w", "net.ipv6.conf.vpn0.disable_ipv6=0"]);
    cluster.run(host, ["ip", "address", "add", `${address}/24`, "dev", "vpn0"]);
    for (const net of ["fd88", "fd99"])
      cluster.run(host, ["ip", "address", "add", `${net}::${last}/64`, "dev", "vpn0", "nodad"]);
    cluster.run(host, ["ip", "link", "set", "vpn0", "up"]);
  }
  await bed().enable();
  await Promise.all([SHOP, WIKI].map((name) => bed().point(name)));
  await bed().createService("shop", {
    host: SHOP,
    "routes.admin.path": "/admin",
    "routes.admin.listen": LISTEN,
    "routes.wiki.host": WIKI,
    "routes.wiki.listen": LISTEN,
  });
  await bed().untilServed(SHOP);
  // The CA has reached only the public addresses.
  await bed().untilServed(WIKI, { holds: ({ status }) => status === 403 });
});

function curl(address: string, url: string): string[] {
  const fixed = ["--disable", "--noproxy", "*", "--silent", "--show-error", "--max-time", "30"];
  return ["curl", ...fixed, "--insecure", "--connect-to", `::${address}:`, url];
}

function outcome(output: string): string {
  return output.includes('"service":"shop"') ? "served" : output.trim();
}

async function ask(from: string, address: string, url = `https://${WIKI}/`): Promise<string> {
  const { stdout, stderr } = await bed().run(from, curl(address, url));
  return outcome(stdout + stderr);
}

test.serial("clients, the node and its tasks are served at the listed addresses, and at no other", async (t) => {
  const [first = "", second = ""] = bed().nodes.map((node) => bed().cluster.host(node).address);
  for (const url of [`https://${WIKI}/`, `https://${SHOP}/admin/users`, `https://${SHOP}/admin.json`]) {
    for (const [from, address, expected] of [
      [CLIENT, VPN.node, "served"],
      [CLIENT, "[fd88::1]", "served"],
      [CLIENT, first, REFUSED],
      [CLIENT, second, REFUSED],
      [CLIENT, "[fd99::1]", REFUSED],
      ["host1", VPN.node, "served"],
      ["host1", "127.0.0.1", REFUSED],
      ["host1", "[::1]", REFUSED],
    ] as const) {
      t.is(await ask(from, address, url), expected, `${url} from ${from} at ${address}`);
    }
  }
  t.is(await ask(CLIENT, first, `https://${SHOP}/`), "served");
  t.regex(await bed().tsctl("ingress", "ls"), /wiki\.example\.test.*listen/);

  await bed().tsctl(
    ...["service", "create", "--name", "visitor", "--constraint", "node.hostname==host1", "--publish", "8080:80"],
    ...["--stop-grace-period", "0s", "--update-monitor", "200ms", "--", "/bin/sleep", "600"],
  );
  const fromTask = async (address: string) =>
    outcome(await bed().tsctl("exec", "visitor", "--", ...curl(address, `https://${WIKI}/`)));
  t.deepEqual([await fromTask(VPN.node), await fromTask(first)], ["served", REFUSED]);
});

test.serial("a neighbour with a route to the private address is kept out by allow", async (t) => {
  const { cluster } = bed();
  cluster.run(CA, ["ip", "route", "add", VPN.node, "via", cluster.host("host1").address]);
  t.is(await ask(CA, VPN.node), "served");
  await bed().setLabel("shop", "routes.wiki.allow", VPN.prefix);
  await cluster.until("the neighbour is refused", async () => (await ask(CA, VPN.node)).startsWith("403"));
  await cluster.until("the client is served", async () => (await ask(CLIENT, VPN.node)) === "served");
});
