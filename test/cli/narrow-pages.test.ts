/** Tests pages with tables and remedies on a screen of 80 columns, with the long names of rented hosts. */
import test from "ava";
import { IngressStatus } from "../../src/api/generated/tswarm/v1/ingress.js";
import { ItemState, NodeObservation } from "../../src/api/generated/tswarm/v1/link.js";
import { describeIngress } from "../../src/cli/ingress/inspect.js";
import { statusText } from "../../src/cli/migrate/status-text.js";
import { remedyLines } from "../../src/cli/net/remedies.js";
import { renderObservations } from "../../src/cli/net/render.js";
import { planSetup } from "../../src/cli/setup/plan.js";
import { planText as setupText } from "../../src/cli/setup/plan-text.js";
import { processTable } from "../../src/cli/task/top.js";
import type { UpgradeStep } from "../../src/cli/upgrade/plan.js";
import { planText as upgradeText } from "../../src/cli/upgrade/plan-text.js";
import { splitWords } from "../../src/model/text/split-words.js";
import { host } from "./setup/hosts.js";

const NODE = "ip-172-31-22-104.eu-central-1.compute.internal";
const LOGIN = "ubuntu@ec2-203-0-113-10.eu-central-1.compute.amazonaws.com";
const RULE =
  "iptables-nft -I INPUT -s 172.31.22.104,172.31.22.105,172.31.22.106 -p udp --dport 4789 -m comment --comment 'tswarm tunnels' -j ACCEPT";

type Page = (columns: number | undefined) => string;

const setup =
  (login: string): Page =>
  (columns) => {
    const options = {
      version: "0.7.0",
      email: "me@example.test",
      managers: undefined,
      advertise: [],
      mayEncrypt: true,
    };
    const facts = { ...host("a", ["eth0 172.31.22.104/20"]), label: login };
    return setupText(planSetup([facts], undefined, options), options, "shop", undefined, columns);
  };

const upgrade: Page = (columns) => {
  const node = {
    id: "a",
    name: NODE,
    version: "0.6.0",
    isDocker: false,
    isReady: true,
    engineProblem: "",
    proxy: undefined,
  };
  const step = { node: { ...node, manager: "leader" }, host: { label: LOGIN }, action: "install" } as UpgradeStep;
  return upgradeText([step], "0.7.0", 1, false, columns);
};

const migrate: Page = (columns) => {
  const own = { hostname: NODE, side: "docker" } as const;
  const hosts = [{ ...own, id: "a", role: "manager", status: "unreachable", availability: "active" }];
  return statusText(
    { goal: "tswarm", thisHost: { ...own, nodeId: "a", move: null }, hosts, order: [NODE] },
    columns ?? 0,
  );
};

const top =
  (command: string): Page =>
  (columns) =>
    processTable(
      "UID PID PPID C STIME TTY TIME CMD".split(" "),
      [[..."www-data 1284113 1284090 0 09:41 ? 00:00:12".split(" "), command]],
      columns,
    );

const ingress: Page = (columns) => {
  const acmeDirectory = "https://ca.internal.example.com:9000/acme/production-web/directory";
  const problem =
    'HAProxy cannot listen on port 443, because nginx (pid 812) uses that port; stop nginx; to check the host afterwards, run "tsctl doctor --node ip-172-31-22-104"';
  const proxies = [{ hostname: NODE, version: "2.8.16-0ubuntu0.24.04.1+esm1", problem }];
  const settings = { isEnabled: true, email: "me@example.test", acmeDirectory };
  return describeIngress(IngressStatus.fromPartial({ settings, proxies }), columns);
};

const netInspect: Page = (columns) => {
  const place = "network webshop-production_default";
  const link = "type=vxlan vni=4097 port=4789 up=true master=br0 mtu=";
  const items = [
    {
      kind: "link",
      place,
      key: "vxlan0",
      wanted: `${link}1450`,
      found: `${link}1400`,
      state: ItemState.ITEM_DIFFERENT,
    },
    {
      kind: "firewall",
      place: "host",
      key: "tunnels",
      found: "blocked by iptables-nft filter: -P INPUT DROP",
      state: ItemState.ITEM_DIFFERENT,
      remedy: RULE,
    },
    { kind: "destination", place, key: "10.64.16.2 > 10.64.16.113", weight: 1, connections: 12 },
    {
      kind: "dns",
      place,
      key: "tasks.webshop-production_storefront",
      found: "10.64.16.111, 10.64.16.112, 10.64.16.113",
    },
  ];
  const paths = [
    "webshop-production_storefront.1 → 10.64.16.2 → webshop-production_storefront.2 10.64.16.113 by VXLAN",
  ];
  const nodes = [
    { hostname: NODE, result: { loadBalancer: "nftables", packetFilter: "iptables-nft", items, paths } },
    { hostname: NODE.replace("104", "105"), error: "the node has not answered within 5 seconds" },
  ].map((one) => NodeObservation.fromPartial(one));
  const options = { all: false, full: false, hasColour: false, place: (text: string) => text, columns };
  return renderObservations("Network webshop-production_default", nodes, options);
};

/** The page, what a screen must show, and one whole line of a pipe. */
// biome-ignore format: a table
const PAGES: Readonly<Record<string, readonly [page: Page, screen: RegExp, pipe: RegExp]>> = {
  "setup": [setup("ubuntu@203.0.113.10"), /^HOST +ADDRESS +ROLE +INSTALL\n.*,\n {40,}\w/, /^ubuntu.* manager +tswarm, .*restic$/m],
  "setup with a long login": [setup(LOGIN), /amazonaws\.com +172\.31\.22\.104\n +ROLE: manager\n +INSTALL: tswarm, /, /^HOST +ADDRESS +ROLE +INSTALL$/m],
  "upgrade": [upgrade, /^NODE +ROLE +VERSION +PLAN\n.*internal +leader +0\.6\.0 +upgrade\n/, /^NODE +HOST +ROLE +VERSION +PLAN$/m],
  "migrate status": [migrate, /^HOSTNAME +RUNS +ROLE +STATUS\n.*Unreachable\n\n/, /^HOSTNAME +RUNS +ROLE +STATUS +AVAILABILITY$/m],
  "task top": [top("nginx: master process nginx -g daemon off;"), /^UID +PID +PPID +TIME +CMD\n.*daemon off;\n$/, /^UID +PID +PPID +C +STIME +TTY +TIME +CMD$/m],
  "task top with a long command": [top("/usr/local/bin/python /usr/local/bin/gunicorn shop.wsgi:application --bind 0.0.0.0:8000"), /\n +CMD: \/usr.*\n.*0\.0\.0\.0:8000\n$/, /^www-data .*:8000$/m],
  "ingress inspect": [ingress, /\nNODE +STATE\n.*\n {2}Stop nginx\.\n.* tsctl doctor --node ip-172-31-22-104\n$/s, /^ip-\S+: HAProxy .*; stop nginx; .*104"$/m],
  "net inspect --tables": [netInspect, /WANTED: .*mtu=1450\n +FOUND: .*mtu=1400\n/, /^ {2}fix: iptables-nft .* -j ACCEPT$/m],
};

for (const [title, [page, screen, pipe]] of Object.entries(PAGES)) {
  test(`${title} fits 80 columns without cutting a value, and a pipe gets whole lines`, (t) => {
    t.notRegex(page(80), /^.{81}|…/m);
    t.regex(page(80), screen);
    t.regex(page(undefined), pipe);
  });
}

test("a long command of a remedy stands below its host, and can be pasted", (t) => {
  for (const command of [
    RULE,
    `nft insert rule ip user input ip saddr 172.31.22.104 accept comment "for the tunnels"`,
  ]) {
    const remedy = `on ${NODE}: ${command}`;
    const [first, ...lines] = remedyLines([{ remedy }], 80);
    t.is(first, `  on ${NODE}:`);
    t.notRegex(lines.join("\n"), /^.{81}/m);
    t.deepEqual(splitWords(lines.join("\n").replaceAll("\\\n", "")), splitWords(command));
    t.deepEqual(remedyLines([{ remedy }], undefined), [`  ${remedy}`]);
  }
});

test("a remedy in words is wrapped, but no command within it", (t) => {
  const remedy = `on ${NODE}, run ethtool -K ens5 tx-checksum-ip-generic off, and repeat that at every boot; if tswarmd runs on that host already, see "tsctl why ${NODE}"`;
  t.deepEqual(remedyLines([{ remedy }], 80), [
    `  on ${NODE}, run`,
    "    ethtool -K ens5 tx-checksum-ip-generic off, and repeat that at every boot",
    "  if tswarmd runs on that host already, see",
    `    "tsctl why ${NODE}"`,
  ]);
});
