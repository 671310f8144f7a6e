/** `docker run --network` with an attachable network of the cluster, typed on two hosts with real engines. Needs root. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { DockerCliUser } from "./docker-cli-user.js";

const HOSTS = ["host1", "host2"] as const;
const IMAGE = "attached:1";
/** A server that responds with its host name. */
const SERVER = ["sh", "-c", "hostname >/name; exec httpd -f -p 80 -h /"];

interface Inspected {
  readonly HostConfig: { readonly NetworkMode: string };
  readonly State: { readonly Running: boolean };
  readonly NetworkSettings: {
    readonly Ports: object;
    readonly Networks: Readonly<
      Record<string, Record<"IPAddress" | "NetworkID", string> & { IPPrefixLen: number; Aliases: readonly string[] }>
    >;
  };
}

interface InspectedNetwork {
  readonly Id: string;
  readonly Containers: Readonly<Record<string, { readonly Name: string; readonly IPv4Address: string }>>;
}

let cluster: Cluster;

test.before(async (t) => {
  t.timeout(180_000);
  cluster = await Cluster.start({ tag: `at${process.pid % 10_000}`, hosts: HOSTS, engines: {} });
  await cluster.engines.load(
    makeImage({ tags: [IMAGE], config: { Cmd: ["sleep", "1000000"], StopSignal: "SIGKILL" } }),
  );
});

test.afterEach.always((t) => {
  if (!t.passed) t.log(cluster?.logs());
});

test.after.always(async () => {
  await cluster?.remove();
});

function people(t: ExecutionContext): [DockerCliUser, DockerCliUser] {
  return HOSTS.map((host) => {
    const address = `unix://${localSockets(cluster.socketOf(host)).docker}`;
    const env = {
      PATH: process.env.PATH,
      HOME: cluster.directory,
      DOCKER_CONFIG: cluster.directory,
      DOCKER_HOST: address,
    };
    return new DockerCliUser(t, env);
  }) as [DockerCliUser, DockerCliUser];
}

function check(
  title: string,
  body: (t: ExecutionContext, one: DockerCliUser, two: DockerCliUser) => Promise<void>,
): void {
  test.serial(title, async (t) => {
    t.timeout(180_000);
    await body(t, ...people(t));
  });
}

check("a container reaches services by their names, and is reached by its own, on every host", async (t, one, two) => {
  await one.docker("network create -d overlay --attachable shop");
  const quick = "--stop-signal KILL --no-resolve-image --network shop --mode global";
  await one.docker(`service create --quiet --name web ${quick} ${IMAGE}`, { rest: SERVER });
  t.regex(await one.docker(`run --rm --network shop ${IMAGE} wget -qO- http://web/name`), /^\w{12}$/);
  t.regex(await two.docker(`run --rm --network shop ${IMAGE} wget -qO- http://web/name`), /^\w{12}$/);
  t.regex(
    await two.docker(`run -d --network shop --network-alias till --name desk --hostname counter ${IMAGE}`, {
      rest: SERVER,
    }),
    /^\w{64}$/,
  );
  // Nothing waits until a container's server listens.
  await one.until(`run --rm --network shop ${IMAGE} wget -qO- http://desk/name`, /^counter$/m);
  t.is(await one.docker(`run --rm --network shop ${IMAGE} wget -qO- http://till/name`), "counter");
});

check("docker shows the network, the address and the ports of such a container", async (t, one) => {
  await one.docker(`run -d --name shown --network shop --network-alias a -p 8081:80 -p 127.0.0.1:8082:80 ${IMAGE}`, {
    rest: SERVER,
  });
  const { NetworkSettings: settings, HostConfig: host } = await one.inspect<Inspected>("container", "shown");
  t.is(host.NetworkMode, "shop");
  const bindings = [
    { HostIp: "0.0.0.0", HostPort: "8081" },
    { HostIp: "127.0.0.1", HostPort: "8082" },
  ];
  t.deepEqual(settings.Ports, { "80/tcp": bindings });
  const { IPAddress: address, IPPrefixLen: length, NetworkID: networkId, Aliases: aliases } = settings.Networks.shop!;
  t.deepEqual([length, aliases[0]], [22, "a"]);
  t.regex(
    await one.docker("ps --filter name=shown --format {{.Networks}}:{{.Ports}}"),
    /^shop:.*0\.0\.0\.0:8081->80\/tcp/,
  );
  t.regex(await one.docker("ps --filter network=shop --format {{.Names}}"), /^shown$/m);
  const network = await one.inspect<InspectedNetwork>("network", "shop");
  t.is(network.Id, networkId);
  t.is(Object.values(network.Containers).find(({ Name }) => Name === "shown")?.IPv4Address, `${address}/22`);
  t.regex(cluster.run("host1", ["curl", "-s", `http://${cluster.host("host1").address}:8081/name`]), /^\w{12}\n$/);
  await one.refuses(
    `run --rm --network shop -p 8081:80 ${IMAGE}`,
    "Bind for 0.0.0.0:8081 failed: port is already allocated",
  );
  await one.docker("rm -f shown");
});

check("a network that is not attachable refuses containers in Docker's words, on every host", async (t, one, two) => {
  await one.docker("network create -d overlay back");
  const words =
    "Could not attach to network back: rpc error: code = PermissionDenied desc = network back not manually attachable";
  for (const person of [one, two]) await person.refuses(`run --rm --network back ${IMAGE}`, words);
  t.is(await one.docker("ps -aq --filter status=created"), "");
  t.is(await one.docker("network rm back"), "back");
});

const addressOf = async (person: DockerCliUser, name: string, network = "shop") =>
  (await person.inspect<Inspected>("container", name)).NetworkSettings.Networks[network]?.IPAddress;

check("a container keeps its address when it is restarted, and while the agent is", async (t, one, two) => {
  await one.docker(`run -d --name till1 --network shop --restart always ${IMAGE}`, { rest: SERVER });
  const address = await addressOf(one, "till1");
  await one.docker("restart till1");
  t.is(await addressOf(one, "till1"), address);
  await cluster.stopDaemon("host1");
  await cluster.startDaemon("host1");
  await one.until("ps --filter name=till1 --format {{.Networks}}", /^shop$/m);
  t.is(await addressOf(one, "till1"), address);
  t.regex(await two.docker(`run --rm --network shop ${IMAGE} wget -qO- http://till1/name`), /^\w{12}$/);
  await one.docker("stop till1");
  await one.until("inspect --format {{.NetworkSettings.Networks.shop.IPAddress}} till1", /^$/m);
  await one.docker("start till1");
  await two.until(`run --rm --network shop ${IMAGE} wget -qO- http://till1/name`, /^\w{12}\n$/);
});

check("an engine that starts with its host brings containers back on their networks", async (t, one, two) => {
  await cluster.powerOff("host1");
  cluster.heal("host1");
  await Promise.all([cluster.engines.of("host1").restart(), cluster.startDaemon("host1")]);
  await cluster.untilReady();
  await one.until("ps --filter name=till1 --format {{.Networks}}", /^shop$/m);
  await two.until(`run --rm --network shop ${IMAGE} wget -qO- http://till1/name`, /^\w{12}\n$/);
  t.is(await one.docker("inspect --format {{.State.Status}} till1"), "running");
});

check("containers come back when the agent starts after their engine has given up waiting", async (t, one, two) => {
  await cluster.powerOff("host1");
  cluster.heal("host1");
  const engine = cluster.engines.of("host1");
  await engine.restart();
  const direct = new DockerCliUser(t, { PATH: process.env.PATH, DOCKER_HOST: `unix://${engine.socket}` });
  await direct.until("inspect --format {{.State.Error}} till1", /tswarmd is not running/);
  await cluster.startDaemon("host1");
  await cluster.untilReady();
  await two.until(`run --rm --network shop ${IMAGE} wget -qO- http://till1/name`, /^\w{12}\n$/);
  t.is(await one.docker("inspect --format {{.State.Status}} till1"), "running");
});

check("a container whose start was refused starts once its network is back", async (t, one) => {
  await one.docker("network create -d overlay --attachable brief");
  await one.docker(`create --name guest --network brief ${IMAGE}`);
  await one.docker("network rm brief");
  await one.fails("start guest", /network brief not found/);
  await one.docker("network create -d overlay --attachable brief");
  await one.docker("start guest");
  t.truthy(await addressOf(one, "guest", "brief"));
  await one.docker("rm -f guest");
  await one.until("network rm brief", /^brief$/m);
});

check("a container that does not run is connected to further networks, and disconnected", async (t, one) => {
  await one.docker("network create -d overlay --attachable stock");
  await one.docker(`create --name both --network shop ${IMAGE}`);
  await one.docker("network connect --alias shelf stock both");
  await one.docker("start both");
  const { Networks: networks } = (await one.inspect<Inspected>("container", "both")).NetworkSettings;
  t.deepEqual(Object.keys(networks).sort(), ["shop", "stock"]);
  t.is(
    await one
      .docker(`run --rm --network stock ${IMAGE} ping -c 1 -q shelf`)
      .then((text) => /1 packets received/.test(text)),
    true,
  );
  await one.docker("stop both");
  await one.docker("network disconnect shop both");
  await one.docker("start both");
  t.truthy(await addressOf(one, "both", "stock"));
});

/** Fetches the host name of a server from inside a container. */
const fetchIn = (person: DockerCliUser, container: string, name: string) =>
  person.docker(`exec ${container} wget -qO- http://${name}/name`);
const fetchPort = (host: string, port: number) =>
  cluster.run("host1", ["curl", "-s", "-m", "10", `http://${cluster.host(host).address}:${port}/name`]).trim();
const TASK = /^\w{12}$/;

check(
  "a container is on a network of its engine and one of the cluster from its first instruction",
  async (t, one, two) => {
    await two.docker("network create app");
    await two.docker(`run -d --name db --hostname db --network app ${IMAGE}`, { rest: SERVER });
    const first = "ip -o -4 address >/first; wget -qO- http://web/name http://db/name >>/first";
    await two.docker(`create --name mixed --hostname mixed --network app -p 8083:80 ${IMAGE}`, {
      rest: ["sh", "-c", `${first}; ${SERVER[2]}`],
    });
    await two.docker("network connect --alias front shop mixed");
    await two.docker("start mixed");
    await one.until(`run --rm --network shop ${IMAGE} wget -qO- http://front/name`, /^mixed$/m);
    t.regex(await two.docker("exec mixed cat /first"), /ov0 +inet 10\..*\n\w{12}\ndb$/s);
    t.is(fetchPort("host2", 8083), "mixed");
    const joined = `run --rm --network container:mixed ${IMAGE} wget -qO- http://web/name http://db/name`;
    t.regex(await two.docker(joined), /^\w{12}\ndb$/);
  },
);

check(
  "a running container is disconnected from networks of either kind, and keeps the others",
  async (t, _one, two) => {
    await two.docker("network disconnect app mixed");
    t.is(fetchPort("host2", 8083), "mixed");
    t.regex(await fetchIn(two, "mixed", "web"), TASK);
    await two.docker("network connect app mixed");
    t.is(fetchPort("host2", 8083), "mixed");
    await two.docker("network disconnect shop mixed");
    t.is(await fetchIn(two, "mixed", "db"), "db");
    t.notRegex(await two.docker("exec mixed ip -o link"), /ov/);
    await two.fails("network disconnect shop mixed", /is not connected to network shop/);
  },
);

check("a running container of the cluster's networks is connected to networks of either kind", async (t, _one, two) => {
  await two.docker(`run -d --name alone --hostname alone --network shop -p 8084:80 ${IMAGE}`, { rest: SERVER });
  t.regex(await two.docker(`run --rm --network container:alone ${IMAGE} wget -qO- http://web/name`), TASK);
  const address = await addressOf(two, "alone");
  await two.docker("network connect stock alone");
  await two.docker("network connect app alone");
  t.regex(await two.docker("exec alone ping -c 1 -q shelf"), /1 packets received/);
  t.is(await fetchIn(two, "alone", "db"), "db");
  t.regex(await fetchIn(two, "alone", "web"), TASK);
  t.is(await fetchIn(two, "db", "alone"), "alone");
  t.is(fetchPort("host2", 8084), "alone");
  t.is(await addressOf(two, "alone"), address);
  await two.fails("network connect nowhere alone", /network nowhere not found/);
  await two.fails("network connect shop alone", /already exists in network shop/);
});

check("a container that was created without tswarm is connected, also after its restart", async (t, one) => {
  const direct = new DockerCliUser(t, {
    PATH: process.env.PATH,
    DOCKER_HOST: `unix://${cluster.engines.of("host1").socket}`,
  });
  await direct.docker(`run -d --name plain ${IMAGE}`);
  const resolvConf = await direct.docker("exec plain cat /etc/resolv.conf");
  await one.docker("network connect shop plain");
  t.regex(await fetchIn(one, "plain", "web"), TASK);
  await one.docker("restart plain");
  t.regex(await fetchIn(one, "plain", "web"), TASK);
  await direct.docker("restart plain");
  await one.until("exec plain wget -qO- http://web/name", /^\w{12}$/m);
  await one.docker("network disconnect shop plain");
  t.is(await direct.docker("exec plain cat /etc/resolv.conf"), resolvConf);
  await one.docker("rm -f plain");
});

check("a container that shares the network of a task resolves the task's names", async (t, _one, two) => {
  // The first host was powered off, and may not have its task back yet.
  const [task] = (await two.docker("ps -q --filter name=web.")).split("\n");
  t.regex(await two.docker(`run --rm --network container:${task} ${IMAGE} wget -qO- http://web/name`), TASK);
  await two.fails(`network connect stock ${task}`, /belongs to a service/);
});

check("the successor of a container gets its port at once, as when Compose recreates it", async (t, one) => {
  const settings = `--network shop -p 8085:80 ${IMAGE}`;
  await one.docker(`run -d --name site --hostname old ${settings}`, { rest: SERVER });
  await one.docker(`create --name next_site --hostname new ${settings}`, { rest: SERVER });
  for (const command of ["stop site", "rm site", "rename next_site site", "start site"]) await one.docker(command);
  await one.until("exec site wget -qO- http://site/name", /^new$/m);
  t.is(fetchPort("host1", 8085), "new");
});

check("a container that does not run is disconnected by the id of its network, on every host", async (t, one, two) => {
  const { Id: id } = await one.inspect<InspectedNetwork>("network", "stock");
  for (const [person, name] of [
    [one, "both"],
    [two, "alone"],
  ] as const) {
    await person.docker(`stop ${name}`);
    await person.docker(`network disconnect ${id} ${name}`);
    t.false("stock" in (await person.inspect<Inspected>("container", name)).NetworkSettings.Networks);
  }
  await one.docker("rm both");
  await two.docker("rm -f alone mixed db");
});

check("nothing is left of containers that were removed", async (t, one, two) => {
  for (const person of [one, two]) {
    const ids = await person.docker("ps -aq --filter network=shop --filter network=stock");
    if (ids !== "") await person.docker(`rm -f ${ids.split("\n").join(" ")}`);
  }
  await one.docker("service rm web");
  for (const network of ["shop", "stock"]) await one.until(`network rm ${network}`, new RegExp(`^${network}$`, "m"));
  // The node forgets a task a moment after the cluster does.
  const left = () =>
    HOSTS.flatMap((host) =>
      ["runtime/attached", "worker"]
        .map((folder) => join(cluster.stateDir(host), folder))
        .filter(existsSync)
        .flatMap((folder) => readdirSync(folder).map((name) => join(folder, name))),
    );
  await t.notThrowsAsync(cluster.until("the nodes have forgotten all tasks", () => left().length === 0));
});
