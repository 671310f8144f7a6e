/** A container with `network_mode: service:vpn` sends from its start to its end. Nothing of that may arrive beside the tunnel of Debian's wg-quick. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { IS_SOAK } from "../../soak.js";
import { NAME_SERVER, Provider, TARGETS, VISITOR, WIREGUARD_PORT } from "../vpn/provider.js";
import { toolsImage } from "../vpn/tools-image.js";
import { running, tasks } from "../with-cluster.js";
import { cluster, eventually, HOSTS, part, tsctl } from "./shared-cluster.js";

const INTERNET = "internet";
const [TARGET] = TARGETS;

/** It has no kill switch in its first seconds and in its last one, so a sidecar that starts early or stops late leaks. */
const VPN = `sysctl() { :; }; export -f sysctl; sleep 2
nft 'add table ip kill; add chain ip kill out { type filter hook output priority 0; policy drop; }
  add rule ip kill out oifname { "lo", "wg0" } accept; add rule ip kill out udp dport ${WIREGUARD_PORT} accept
  add rule ip kill out ct direction reply accept'
wg-quick up /wg0.conf
echo "# of the VPN" >>/etc/resolv.conf
trap 'wg-quick down /wg0.conf; nft delete table ip kill; sleep 1; exit' TERM
touch /up; sleep 1000000 & wait`;

/** It ignores the stop signal, and sends throughout its grace period. */
const APP = `mkdir /www; hostname >/www/index.html; httpd -h /www
while :; do timeout 1 nslookup name.example.test >/dev/null; sleep 0.2; done &
while :; do ping -q -i 0.05 ${TARGET} || sleep 0.05; done`;

/** No registry is asked for the image, since the queries of the hosts would count as leaks. */
function stackFile(wireguardFile: string, version: string): string {
  const vpn = {
    image: "tools:1",
    pull_policy: "never",
    command: ["bash", "-ec", VPN],
    environment: { VERSION: version },
    cap_add: ["NET_ADMIN"],
    devices: ["/dev/net/tun"],
    dns: [NAME_SERVER],
    ports: ["8080:80"],
    configs: [{ source: "wireguard", target: "/wg0.conf" }],
    healthcheck: { test: "test -e /up", interval: "1s", start_period: "60s" },
    deploy: { restart_policy: { delay: "100ms" } },
  };
  const app = {
    image: "tools:1",
    pull_policy: "never",
    command: ["sh", "-c", APP],
    environment: { VERSION: version },
    hostname: "{{.Task.ID}}",
    network_mode: "service:vpn",
    stop_grace_period: "2s",
    deploy: { placement: { constraints: ["node.hostname==host2"] }, restart_policy: { delay: "100ms" } },
  };
  const configs = { wireguard: { content: readFileSync(wireguardFile, "utf8") } };
  return JSON.stringify({ services: { app, vpn }, configs });
}

const { test } = part("sidecars");

test("one runs only behind its VPN, through an update and a kill", async (t) => {
  const provider = await Provider.start(cluster, INTERNET, HOSTS);
  await cluster.engines.of("host2").load(toolsImage([]));
  const file = join(cluster.directory, "compose.yaml");
  const deploy = (version: string) => {
    writeFileSync(file, stackFile(provider.wireguardFile(0), version));
    tsctl("stack deploy --resolve-image never tunnel -c", file);
  };
  const idOf = (service: string) => running(cluster, `tunnel_${service}`)[0]?.id;
  /** Waits until the sidecar's task answers on the VPN's port and sends through the tunnel. @returns its id */
  const untilServing = async (step: string, replaced?: string): Promise<string> => {
    const curl = `curl -s --max-time 2 --interface ${VISITOR} ${cluster.host("host1").address}:8080 || :`;
    await eventually(`the sidecar answers after ${step}`, () => {
      const id = idOf("app");
      return id !== replaced && cluster.run(INTERNET, ["sh", "-c", curl]).trim() === id;
    });
    for (const address of [TARGET, NAME_SERVER]) {
      const goal = provider.packets("through", address) + 3;
      await eventually(`packets reach ${address}`, () => provider.packets("through", address) > goal);
      t.is(provider.packets("beside", address), 0, `packets to ${address} after ${step}`);
    }
    const id = idOf("app")!;
    t.regex(tsctl(`exec ${id} cat /etc/resolv.conf`), /# of the VPN/, step);
    return id;
  };

  deploy("1");
  let app = await untilServing("the deployment");
  t.is(running(cluster, "tunnel_vpn")[0]?.node, "host2");

  if (IS_SOAK) {
    await cluster.stopDaemon("host2", "SIGKILL");
    await cluster.startDaemon("host2");
    t.is(await untilServing("a restart of the agent"), app);

    const vpn = idOf("vpn");
    cluster.control(["service", "update", "--force", "--no-resolve-image", "tunnel_app"]);
    app = await untilServing("its own update", app);
    t.is(idOf("vpn"), vpn);

    cluster.control(["service", "update", "--force", "--no-resolve-image", "tunnel_vpn"]);
    app = await untilServing("an update of the VPN", app);
  }

  deploy("2");
  app = await untilServing("an update of both", app);

  const docker = (...words: readonly string[]) =>
    cluster.run("host2", ["docker", "--host", `unix://${cluster.engines.of("host2").socket}`, ...words]);
  docker("kill", `tunnel_vpn.1.${idOf("vpn")}`);
  await untilServing("a kill of the VPN", app);
  t.deepEqual(
    tasks(cluster, "tunnel_app").filter(({ currentState }) => currentState === "failed"),
    [],
  );

  cluster.control(["service", "rm", "tunnel_vpn"]);
  await eventually("the sidecar says what it lacks", () =>
    tasks(cluster, "tunnel_app").some(({ error }) => error.includes("tunnel_vpn, which does not exist")),
  );
  await eventually("no container runs", () => docker("ps", "--quiet").trim() === "");
  t.deepEqual(
    [TARGET, NAME_SERVER].map((address) => provider.packets("beside", address)),
    [0, 0],
  );
});
