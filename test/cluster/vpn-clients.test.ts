/** Debian's wg-quick with wireguard-go, and OpenVPN, run as services and send all their traffic to a provider. Nothing may arrive beside the tunnels. */
import test from "ava";
import { sandboxOfTask, taskProcess } from "../../scripts/demo/task-process.js";
import { NAME_SERVER, Provider, TARGETS, VISITOR, WIREGUARD_PORT } from "./vpn/provider.js";
import { answersTo, running, webServer, withCluster } from "./with-cluster.js";

const HOSTS = ["host1", "host2"];
const INTERNET = "internet";
const [GUARDED_TARGET, PLAIN_TARGET, OPENVPN_TARGET] = TARGETS;

/** It admits the tunnel, the cluster's networks, and answers. */
const KILL_SWITCH = `nft 'add table ip kill; add chain ip kill out { type filter hook output priority 0; policy drop; }
  add rule ip kill out oifname { "lo", "wg0" } accept; add rule ip kill out udp dport ${WIREGUARD_PORT} accept
  add rule ip kill out ip daddr 10.0.0.0/8 accept; add rule ip kill out ct direction reply accept'`;

/** /proc/sys is read-only, so images leave out the one setting that wg-quick writes. It matters only with a reverse path filter. */
const WG_QUICK = "sysctl() { :; }; export -f sysctl; wg-quick";

const pinging = (target: string) => `busybox ping -q -i 0.05 ${target}`;
const LOOKING_UP = "while :; do dig +short +time=1 +tries=1 name.example.test >/dev/null; sleep 0.2; done";

test("a VPN client keeps its tunnel, and nothing leaves beside it", async (t) => {
  await withCluster(t, "vc", { hosts: HOSTS, clients: [INTERNET], ownMounts: true }, async (cluster) => {
    const provider = await Provider.start(cluster, INTERNET, HOSTS);
    const [, task, , ...server] = webServer();
    const create = (name: string, script: string, ...flags: readonly string[]) =>
      cluster.controlMeanwhile([
        ...["service", "create", "--name", name, "--constraint", "node.hostname==host2", "--cap-add", "NET_ADMIN"],
        ...["--mount", "type=tmpfs,target=/run", "--restart-delay", "100ms", "--env", task!, ...flags],
        ...["--", "bash", "-ec", script],
      ]);
    cluster.control(["network", "create", "shop"]);
    // The first of these sends from its start to its end, also while it has no tunnel.
    const traffic = `(while :; do ${pinging(GUARDED_TARGET)} || sleep 0.05; done) 2>/dev/null & (set +e; ${LOOKING_UP}) &`;
    const guarded = `${KILL_SWITCH}; ${traffic} ${WG_QUICK} up ${provider.wireguardFile(0)}; exec ${server.join(" ")}`;
    const tunnelUp = "until ip route | grep -q ^128.0.0.0/1; do sleep 0.1; done";
    await Promise.all([
      create("guarded", guarded, "--network", "shop", "--publish", "8080:80"),
      create("plain", `${WG_QUICK} up ${provider.wireguardFile(1)}; exec ${pinging(PLAIN_TARGET)}`),
      create("openvpn", `openvpn ${provider.openVpnFile} & ${tunnelUp}; exec ${pinging(OPENVPN_TARGET)}`),
      cluster.controlMeanwhile(["service", "create", "--name", "web", "--network", "shop", ...webServer()]),
    ]);

    const sandboxOf = (service: string) => sandboxOfTask(running(cluster, service)[0]!.id);
    const ip = (service: string, words: string) =>
      cluster.run("host2", ["ip", "-n", sandboxOf(service), ...words.split(" ")]);
    const untilTunnelled = async (addresses: readonly string[]) => {
      for (const address of addresses) {
        const goal = provider.packets("through", address) + 5;
        await cluster.until(`packets reach ${address}`, () => provider.packets("through", address) > goal);
      }
    };
    /** Waits for a repair of the sandbox, which shows that the agent has compared it. */
    const untilRepaired = async (service: string) => {
      ip(service, "address del 127.0.0.1/8 dev lo");
      await cluster.until(`${service} is repaired`, () => ip(service, "address show lo").includes("127.0.0.1/8"));
    };
    const untilServing = async () => {
      for (const host of HOSTS) {
        const curl = `curl -s --max-time 2 --interface ${VISITOR} ${cluster.host(host).address}:8080 || :`;
        await cluster.until(`${host} answers`, () => cluster.run(INTERNET, ["sh", "-c", curl]).startsWith("guarded."));
      }
      const command = ["nsenter", `--target=${taskProcess(running(cluster, "guarded")[0]!.id)}`, "--net", "--mount"];
      t.regex(answersTo(cluster, "http://web/", { host: "host2", command }).join(), /^web\.1\.\w+ [\d.]+$/);
    };
    const ALL = [NAME_SERVER, ...TARGETS];

    await untilTunnelled(ALL);
    await untilServing();
    t.notRegex(cluster.control(["events", "--since", "10m", "--until", "0s"]), /restored network settings/);
    for (const signal of ["SIGTERM", "SIGKILL"] as const) {
      await cluster.stopDaemon("host2", signal);
      await cluster.startDaemon("host2");
      await Promise.all(["guarded", "plain", "openvpn"].map(untilRepaired));
      await untilTunnelled(ALL);
    }
    await untilServing();

    await cluster.controlMeanwhile(["service", "update", "--force", "guarded"]);
    await untilTunnelled(ALL);
    const { id } = running(cluster, "guarded")[0]!;
    process.kill(taskProcess(id), "SIGKILL");
    await cluster.until("the task is replaced", () => running(cluster, "guarded").some((one) => one.id !== id));
    await untilTunnelled(ALL);
    await untilServing();
    t.deepEqual(
      ALL.filter((address) => provider.packets("beside", address) > 0),
      [],
    );

    // A kill switch may also be a missing default route.
    ip("plain", "route del default");
    await untilRepaired("plain");
    t.notRegex(ip("plain", "route"), /default/);
  });
});
