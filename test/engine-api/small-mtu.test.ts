/** Containers and tasks on two hosts with real engines, whose link has the MTU of a VPN. Their overlays are too small for IPv6. Needs root. */
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { DockerCliUser } from "./docker-cli-user.js";

const HOSTS = ["host1", "host2"] as const;
const IMAGE = "server:1";
const SERVER = {
  tags: [IMAGE],
  files: { "/www/index.html": "served\n", "/www/large": "x".repeat(100_000) },
  config: { Cmd: ["httpd", "-f", "-h", "/www"], StopSignal: "SIGKILL" },
};
const CREATE = "service create --quiet --no-resolve-image";

let cluster: Cluster;

test.before(async (t) => {
  t.timeout(300_000);
  cluster = Cluster.prepare({ tag: `sm${process.pid % 10_000}`, hosts: HOSTS, engines: {} });
  for (const host of HOSTS) cluster.run(host, ["ip", "link", "set", "eth0", "mtu", "1280"]);
  await cluster.begin();
  await cluster.engines.load(makeImage(SERVER));
});

test.afterEach.always((t) => {
  if (!t.passed) t.log(cluster?.logs());
});

test.after.always(async () => {
  await cluster?.remove();
});

function step(
  title: string,
  body: (t: ExecutionContext, one: DockerCliUser, two: DockerCliUser) => Promise<void>,
): void {
  test.serial(title, async (t) => {
    t.timeout(300_000);
    const [one, two] = HOSTS.map(
      (host) =>
        new DockerCliUser(t, {
          PATH: process.env.PATH,
          DOCKER_CONFIG: cluster.directory,
          DOCKER_HOST: `unix://${localSockets(cluster.socketOf(host)).docker}`,
        }),
    );
    await body(t, one!, two!);
  });
}

step("containers and tasks with NET_ADMIN run, and exchange large answers", async (t, one, two) => {
  await one.docker("network create -d overlay --attachable --subnet 10.9.0.0/24 shop");
  await one.docker(
    `${CREATE} --name vpn --cap-add NET_ADMIN --network shop -p 8080:80 --constraint node.role==manager ${IMAGE}`,
  );
  t.regex(await two.docker(`run --rm --network shop ${IMAGE} ip link show eth0`), /mtu 1230 /);
  for (const flags of ["", "--cap-add NET_ADMIN "]) {
    await two.until(`run --rm ${flags}--network shop ${IMAGE} timeout 10 wget -qO- http://vpn/large`, /^x{100000}$/);
  }
  await two.docker(`run -d --name plain ${IMAGE}`);
  await two.docker("network connect shop plain");
  await two.until("exec plain timeout 10 wget -qO- http://vpn", /^served$/m);
  await two.docker("rm -f plain");
  t.notRegex(cluster.logs(), /disable_ipv6/);
});

// A command has 60 s, so none of these can wait for the quarantine of an address.
step("a container has its --ip again after a stop, a restart and its removal, on any host", async (t, one, two) => {
  const run = `run -d --name fixed --network shop --ip 10.9.0.50 ${IMAGE}`;
  const untilServed = () =>
    one.until(`run --rm --network shop ${IMAGE} timeout 5 wget -qO- http://10.9.0.50`, /^served$/m);
  const timed = async (person: DockerCliUser, command: string) => {
    const startMs = performance.now();
    await person.docker(command);
    const tookMs = Math.round(performance.now() - startMs);
    t.log(`${command}: ${tookMs} ms`);
    t.true(tookMs < 45_000, command);
    await untilServed();
  };
  await two.docker(run);
  await two.docker("stop fixed");
  await timed(two, "start fixed");
  await two.docker("stop fixed");
  await one.until(`run --rm --network shop --ip 10.9.0.50 ${IMAGE} echo free`, /free/);
  await timed(two, "start fixed");
  await timed(two, "restart fixed");
  await two.docker("rm -f fixed");
  await timed(two, run);
  await two.docker("rm -f fixed");
  await timed(one, run);
});

step("a container that cannot have its --ip is told who has it", async (_t, one, two) => {
  const fails = async (person: DockerCliUser, address: string, cause: RegExp) => {
    await person.docker(`create --name second --network shop --ip ${address} ${IMAGE}`);
    await person.fails("start second", cause);
    await person.docker("rm second");
  };
  await fails(one, "10.9.0.50", /the address 10\.9\.0\.50 is in use by container fixed/);
  await fails(two, "10.9.0.50", /the address 10\.9\.0\.50 is in use by container \w{12} on node host1/);
  await fails(two, "10.9.0.2", /the address 10\.9\.0\.2 is the virtual IP of service vpn/);
  await fails(two, "10.8.0.2", /10\.8\.0\.2 is not an address of network shop/);
});

step(
  "a port in host mode without a number gets a free one, which outlasts a restart of tswarmd",
  async (t, one, two) => {
    const ports = "--publish mode=host,target=80 --publish mode=host,target=80,published=8081";
    await one.docker(`${CREATE} --name web ${ports} --constraint node.role==worker ${IMAGE}`);
    await one.docker(
      `${CREATE} --name pair --replicas 2 --publish mode=host,target=80 --constraint node.role==worker ${IMAGE}`,
    );
    const shown = async () => {
      const text = await one.docker("service ps web pair --format {{.Ports}}");
      return [...text.matchAll(/:(\d+)->80/g)].map(([, number]) => Number(number)).sort((a, b) => a - b);
    };
    const url = (port: number) => `http://${cluster.host("host2").address}:${port}`;
    const get = (port: number) => cluster.run("host1", ["sh", "-c", `curl -s --noproxy '*' -m 2 ${url(port)} || :`]);
    const untilServed = (all: readonly number[]) =>
      cluster.until("all ports answer", () => all.every((port) => get(port) === "served\n"));
    const numbers = await shown();
    t.is(new Set(numbers).size, 4);
    t.true(numbers[0] === 8081 && numbers[1]! >= 61_000, numbers.join());
    await untilServed(numbers);
    t.regex(await two.docker("ps --filter name=web. --format {{.Ports}}"), /:6\d{4}->80/);
    t.regex(cluster.control(["service", "ps", "web"]), /:6\d{4}->80/);
    await one.fails(
      `${CREATE} --name other -p ${numbers[1]}:80 ${IMAGE}`,
      /is in use by task (web|pair)\.\d on node host2/,
    );

    await cluster.stopDaemon("host2");
    await cluster.startDaemon("host2");
    await cluster.untilReady();
    await one.docker(
      `${CREATE} --name local --publish mode=host,target=80 --label tswarm.allow-from=none --constraint node.role==worker ${IMAGE}`,
    );
    t.deepEqual(await shown(), numbers);
    await untilServed(numbers);
    const closed = Number(/:(\d+)->/.exec(await one.docker("service ps local --format {{.Ports}}"))![1]);
    await cluster.until("the node itself is served", () =>
      cluster.run("host2", ["sh", "-c", `curl -s --noproxy '*' -m 2 ${url(closed)} || :`]).includes("served"),
    );
    t.is(get(closed), "");
  },
);

step("a start without a manager fails, and says so", async (_t, _one, two) => {
  await two.docker(`run --rm --network shop ${IMAGE} true`);
  await two.docker(`create --name alone --network shop ${IMAGE}`);
  await cluster.stopDaemon("host1");
  await two.fails("start alone", /this node cannot reach the leader/);
});
