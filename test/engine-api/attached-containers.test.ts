/** `docker run --network` with an attachable network of the cluster, typed on two hosts with real engines. Needs root. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/api/local-sockets.js";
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
  const quick = "--stop-signal KILL --no-resolve-image --network shop --replicas 2";
  await one.docker(`service create --quiet --name web ${quick} ${IMAGE}`, { rest: SERVER });
  t.regex(await one.docker(`run --rm --network shop ${IMAGE} wget -qO- http://web/name`), /^\w{12}$/);
  t.regex(await two.docker(`run --rm --network shop ${IMAGE} wget -qO- http://web/name`), /^\w{12}$/);
  t.regex(
    await two.docker(`run -d --network shop --network-alias till --name desk --hostname counter ${IMAGE}`, {
      rest: SERVER,
    }),
    /^\w{64}$/,
  );
  for (const name of ["desk", "till"]) {
    t.is(await one.docker(`run --rm --network shop ${IMAGE} wget -qO- http://${name}/name`), "counter");
  }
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
  t.deepEqual([length, aliases], [24, ["a"]]);
  t.regex(
    await one.docker("ps --filter name=shown --format {{.Networks}}:{{.Ports}}"),
    /^shop:.*0\.0\.0\.0:8081->80\/tcp/,
  );
  t.regex(await one.docker("ps --filter network=shop --format {{.Names}}"), /^shown$/m);
  const network = await one.inspect<InspectedNetwork>("network", "shop");
  t.is(network.Id, networkId);
  t.is(Object.values(network.Containers).find(({ Name }) => Name === "shown")?.IPv4Address, `${address}/24`);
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
  t.regex(await two.docker(`run --rm --network shop ${IMAGE} wget -qO- http://till1/name`), /^\w{12}$/);
});

check("an engine that starts with its host brings containers back on their networks", async (t, one, two) => {
  await cluster.powerOff("host1");
  cluster.heal("host1");
  await Promise.all([cluster.engines.of("host1").restart(), cluster.startDaemon("host1")]);
  await cluster.untilReady();
  await one.until("ps --filter name=till1 --format {{.Networks}}", /^shop$/m);
  await two.until(`run --rm --network shop ${IMAGE} wget -qO- http://till1/name`, /^\w{12}\n$/);
  t.pass();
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
  await one.fails("network disconnect stock both", /a running container keeps its networks/);
  await one.docker("stop both");
  await one.docker("network disconnect shop both");
  await one.docker("start both");
  t.truthy(await addressOf(one, "both", "stock"));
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
  await cluster.until("the nodes have forgotten all tasks", () => left().length === 0);
  t.pass();
});
