/** Projects that depend on their host or on Docker's socket, with the real engine and Compose on two nodes. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { execute } from "../cli/run.js";
import { withCluster } from "../cluster/with-cluster.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";
import { temporaryDirectory } from "../temporary-directory.js";

type Cluster = Parameters<Parameters<typeof withCluster>[3]>[0];

const IMAGE = "127.0.0.1:1/idle:1";
const IDLE = { image: IMAGE, command: "sleep 1000000", stop_signal: "SIGKILL" };
const HOSTS = { hosts: ["host1", "host2"], engines: {}, timeoutMs: 600_000 };

function projectOf(t: ExecutionContext, cluster: Cluster, name: string) {
  const file = join(temporaryDirectory(t), "compose.yaml");
  const write = (content: object): void => writeFileSync(file, JSON.stringify({ name, ...content }));
  const up = async (...flags: string[]): Promise<string> => {
    const words = ["-s", cluster.socket, "up", "-f", file, "--verify", "0s", "--resolve-image", "never", ...flags];
    const { status, stdout, stderr } = await execute(words);
    t.log(`$ tsctl up ${flags.join(" ")}\n${stdout}${stderr}`);
    t.is(status, 0);
    return stdout + stderr;
  };
  const tasks = (): string => cluster.control(["ps", "-p", name, "-q"]);
  return { file, write, up, tasks };
}

/** Starts a container at tswarm's socket of a host, as a task with that socket would, and looks the hub up there. */
async function callHub(t: ExecutionContext, cluster: Cluster, host: string, network: string): Promise<void> {
  const DOCKER_HOST = `unix://${join(dirname(cluster.nodeSocketOf(host)), "docker.sock")}`;
  const user = new DockerCliUser(t, { ...cluster.engines.clientEnvironment(host), DOCKER_HOST });
  t.regex(await user.docker(`run --rm --network ${network} ${IMAGE} ping -c 1 -w 20 tasks.hub`), /1 packets received/);
}

test.serial("after a takeover, services stay with their host, and containers can join the network", (t) =>
  withCluster(t, "uh", HOSTS, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: [IMAGE] }));
    const shop = projectOf(t, cluster, "shop");
    const caller = { ...IDLE, extra_hosts: ["host.docker.internal:host-gateway"] };
    // Without a Dockerfile it keeps the image of its container, which only that node has.
    const vendor = { ...IDLE, build: "./source" };
    const services = { dns: { ...IDLE, network_mode: "host" }, caller, hub: IDLE, vendor };
    shop.write({ services });
    const env = cluster.engines.clientEnvironment("host2");
    mkdirSync(env.DOCKER_CONFIG!, { recursive: true });
    const plugins = { cliPluginsExtraDirs: [join(BUILD, "compose")] };
    writeFileSync(join(env.DOCKER_CONFIG!, "config.json"), JSON.stringify(plugins));
    const compose = new DockerCliUser(t, { ...env, COMPOSE_FILE: shop.file });
    await compose.docker("compose up -d");
    t.regex(await compose.docker("compose exec -T hub ip route"), /^default .* dev eth0/m);
    const staysOnHost2 = /dns uses network_mode: host, and stays on node host2\ncaller uses host-gateway, .* host2\n$/;
    t.regex(await shop.up("--take-over"), staysOnHost2);
    t.regex(cluster.control(["exec", "shop_hub", "ip", "route"]), /^default .* dev eth1/m);
    t.regex(await shop.up("--force-recreate"), staysOnHost2);
    for (const name of ["shop_dns", "shop_caller", "shop_vendor"])
      t.notRegex(cluster.control(["service", "ps", name]), /host1/);
    t.notRegex(cluster.control(["service", "inspect", "shop_hub"]), /node\.id/);

    const tasks = shop.tasks();
    shop.write({ services, networks: { default: { attachable: true } } });
    t.regex(await shop.up("--dry-run"), /^update network shop_default: it becomes attachable$/m);
    t.regex(await shop.up("--strict"), /network shop_default updated/);
    for (const host of HOSTS.hosts) await callHub(t, cluster, host, "shop_default");
    // A service of 0.6.0 has no constraint, and gets it without a new task.
    const [constraint] = /node\.id ?== ?\w+/.exec(cluster.control(["service", "inspect", "shop_dns"]))!;
    cluster.control(["service", "update", "--detach", "--constraint-rm", constraint, "shop_dns"]);
    t.regex(await shop.up(), staysOnHost2);
    t.regex(await shop.up("--strict"), /nothing to change/);
    t.is(shop.tasks(), tasks);
    await compose.docker("compose down");

    // A changed network is replaced, and containers find the new one by the old name.
    const hasWayOut = () => /^default /m.test(cluster.control(["exec", "shop_hub", "ip", "route"]));
    for (const internal of [true, false]) {
      shop.write({ services, networks: { default: { attachable: true, internal } } });
      t.regex(await shop.up(), /replace network shop_default/);
      t.is(hasWayOut(), !internal);
      await callHub(t, cluster, "host1", "shop_default");
    }
  }),
);
