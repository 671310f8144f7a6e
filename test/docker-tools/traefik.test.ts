/** Tests Traefik 3 with the stack file that its users write for Docker Swarm, through restarts of tswarmd. Needs root. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { dockerTool, dockerToolsEnvironment } from "../../scripts/fabric/docker-tools.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";

/** Nothing in it is written for tswarm. Only the refresh interval is shorter than usual. */
const PROXY = `
services:
  traefik:
    image: traefik:v3
    command:
      - --providers.swarm.endpoint=unix:///var/run/docker.sock
      - --providers.swarm.exposedByDefault=false
      - --providers.swarm.network=proxy_public
      - --providers.swarm.refreshSeconds=1
      - --entrypoints.web.address=:80
    ports:
      - "80:80"
    volumes:
      - /var/run/docker.sock:/var/run/docker.sock:ro
    networks: [public]
    deploy:
      placement:
        constraints: [node.role == manager]
networks:
  public:
    driver: overlay
    attachable: true
`;

const application = (name: string) => `
services:
  web:
    image: site:1
    environment: { SITE: ${name} }
    networks: [proxy_public]
    deploy:
      replicas: 2
      labels:
        - traefik.enable=true
        - traefik.http.routers.${name}.rule=Host(\`${name}.example.com\`)
        - traefik.http.services.${name}.loadbalancer.server.port=8000
networks:
  proxy_public:
    external: true
`;

const SITE = "mkdir /www; echo $SITE $(hostname) >/www/index.html; exec httpd -f -p 8000 -h /www";

test("Traefik routes to stacks, also to those that are deployed after tswarmd has restarted", async (t) => {
  t.timeout(600_000);
  const hosts = ["host1", "host2"];
  const cluster = await Cluster.start({ tag: `tt${process.pid % 10_000}`, hosts, clients: ["client"], engines: {} });
  t.teardown(() => cluster.remove());
  const files = { "/traefik": readFileSync(dockerTool("traefik")) };
  const Entrypoint = ["/traefik"];
  await cluster.engines.of("host1").load(makeImage({ tags: ["traefik:v3"], files, config: { Entrypoint } }));
  await cluster.engines.load(
    makeImage({ tags: ["site:1"], config: { Cmd: ["sh", "-c", SITE], StopSignal: "SIGKILL" } }),
  );
  const socket = localSockets(cluster.socket).docker;
  const user = new DockerCliUser(t, dockerToolsEnvironment(socket, join(cluster.directory, "home")));
  const deploy = (name: string, text: string) => user.docker(`stack deploy --compose-file - ${name}`, { input: text });
  const untilRouted = async (name: string) => {
    const curl = `curl --silent --max-time 2 --header 'Host: ${name}.example.com' ${cluster.host("host2").address} || :`;
    const answers = new Set<string>();
    await cluster.until(`both tasks of ${name} answer through Traefik`, () => {
      const answer = cluster.run("client", ["sh", "-c", curl]);
      if (answer.startsWith(`${name} `)) answers.add(answer);
      return answers.size === 2;
    });
  };
  const proxyTasks = () => user.docker("service ps --quiet proxy_traefik");

  await deploy("proxy", PROXY);
  await deploy("shop", application("shop"));
  await untilRouted("shop");
  const tasks = await proxyTasks();

  for (const [signal, name] of [
    ["SIGTERM", "blog"],
    ["SIGKILL", "wiki"],
  ] as const) {
    await cluster.stopDaemon("host1", signal);
    await cluster.startDaemon("host1");
    await cluster.untilReady();
    await deploy(name, application(name));
    await untilRouted(name);
  }
  await deploy("proxy", PROXY);
  await untilRouted("shop");
  t.is(await proxyTasks(), tasks, "neither the restarts nor the unchanged file have replaced Traefik's task");

  // Read-only access is all that Traefik needs.
  const file = join(cluster.directory, "proxy.yml");
  const label = "labels: [com.tswarm.docker-socket.read-only=true]";
  writeFileSync(file, PROXY.replace("networks: [public]", `$&\n    ${label}`));
  cluster.control(["stack", "deploy", "--compose-file", file, "proxy"]);
  t.not(await proxyTasks(), tasks);
  await untilRouted("wiki");
});
