/** A task finds its own container, networks and peers through tswarm's socket, as Portainer's agent does when it starts. Needs root. */
import test from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";

const HOSTS = ["host1", "host2"] as const;
const IMAGE = "views:1";
/** Prints the task's service, and its address on the first network that is the swarm's and not the ingress network. Any failure ends it. */
const AGENT = `set -e
if [ "$(docker info -f '{{.Swarm.ControlAvailable}}')" = true ]; then
  docker node inspect -f '{{.ManagerStatus.Leader}}' "$(docker info -f '{{.Swarm.NodeID}}')" >/dev/null
fi
service=$(docker container inspect -f '{{index .Config.Labels "com.docker.swarm.service.name"}}' "$(hostname)")
for one in $(docker container inspect -f '{{range .NetworkSettings.Networks}}{{.NetworkID}},{{.IPAddress}} {{end}}' "$(hostname)"); do
  kind=$(docker network inspect -f '{{.Scope}} {{.Ingress}}' "\${one%,*}")
  [ "$kind" != "swarm false" ] || echo "$service $(hostname) \${one#*,}"
done
exec sleep 1000000`;

let cluster: Cluster;

test.before(async (t) => {
  t.timeout(180_000);
  cluster = await Cluster.start({ tag: `tv${process.pid % 10_000}`, hosts: HOSTS, engines: {} });
  const config = {
    Cmd: ["sh", "-c", AGENT],
    StopSignal: "SIGKILL",
    Env: ["PATH=/bin:/opt", "DOCKER_HOST=unix:///api"],
  };
  await cluster.engines.load(makeImage({ tags: [IMAGE], config }));
});

test.after.always(async () => {
  await cluster?.remove();
});

test("tasks find themselves by their hostnames, which stay their names in DNS when the agent restarts", async (t) => {
  t.timeout(300_000);
  const socketOf = (host: string) => localSockets(cluster.socketOf(host)).docker;
  const [manager, worker] = HOSTS.map(
    (host) =>
      new DockerCliUser(t, {
        PATH: process.env.PATH,
        DOCKER_CONFIG: cluster.directory,
        DOCKER_HOST: `unix://${socketOf(host)}`,
      }),
  ) as [DockerCliUser, DockerCliUser];
  await manager.docker("network create -d overlay agents");
  const binds = [`${socketOf("{{.Node.Hostname}}")},dst=/api`, "/usr/bin/docker,dst=/opt/docker"]
    .concat(["/lib", "/lib64"].map((folder) => `${folder},dst=${folder},ro`))
    .map((bind) => `--mount type=bind,src=${bind}`);
  const create = `service create -d --no-resolve-image --network agents --restart-condition none ${binds.join(" ")}`;
  await manager.docker(`${create} --name agent --mode global -p 9001:9001 ${IMAGE}`);
  // Earlier releases gave this hostname to every container.
  await manager.docker(`${create} --name earlier --constraint node.role==worker`, {
    rest: ["--hostname", '{{printf "%.12s" .Task.ID}}', IMAGE],
  });
  await manager.until("service logs --raw agent", /^(agent [0-9a-f]{12} 10\.[\d.]+\n){2}$/);
  await manager.until("service logs --raw earlier", /^earlier \w{12} 10\.[\d.]+\n$/);
  const said = `${await manager.docker("service logs --raw agent")}\n${await manager.docker("service logs --raw earlier")}`;
  // A task that does not listen on its published port counts as running only after some seconds.
  await manager.until("service ps agent --format {{.CurrentState}}", /^(Running .*\n){2}$/);

  await cluster.stopDaemon("host2");
  await cluster.startDaemon("host2");
  await worker.until("network ls --filter scope=swarm --format {{.Name}}", /^agents\ningress\n$/);
  await worker.until("network inspect --verbose agents", /"agent": .*"earlier": /s);
  const asker = await manager.docker("ps -q --filter network=agents");
  for (const line of said.split("\n")) {
    const [, hostname, address] = line.split(" ");
    await manager.until(`exec ${asker} nslookup -type=a ${hostname}`, new RegExp(`Address: ${address}\n`));
  }
  const form = "{{len .Containers}} {{len .Peers}} {{len .Services.agent.Tasks}}";
  t.is(await worker.docker("network inspect --verbose agents --format", { rest: [form] }), "2 2 2");
  t.regex(await worker.docker("stats --no-stream --format {{.NetIO}}"), /^[1-9].* \/ .*\n[1-9].* \/ .*$/);
});
