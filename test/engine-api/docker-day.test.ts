/** Tests common tasks with `docker` alone on two hosts: output and exit codes are those of Docker's own Swarm mode. */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { DockerCliUser } from "./docker-cli-user.js";

const HOSTS = ["host1", "host2"] as const;

test("a day's work with docker alone", async (t) => {
  t.timeout(300_000);
  const cluster = Cluster.prepare({ tag: `dd${process.pid % 10_000}`, hosts: HOSTS, engines: {} });
  try {
    await cluster.engines.start(cluster.hosts);
    await cluster.engines.load(makeImage({ tags: ["day:1", "day:2"] }));
    await Promise.all(HOSTS.map((host) => cluster.startWaiting(host)));
    const { directory } = cluster;
    const [one, two] = HOSTS.map((host) => {
      const address = `unix://${localSockets(cluster.socketOf(host)).docker}`;
      const env = { PATH: process.env.PATH, HOME: directory, DOCKER_CONFIG: directory, DOCKER_HOST: address };
      return new DockerCliUser(t, env);
    }) as [DockerCliUser, DockerCliUser];
    // A daemon answers on its own socket before it opens that of the Engine API.
    for (const person of [one, two]) await person.until("info --format {{.Swarm.LocalNodeState}}", /^inactive$/m);
    const begunMs = performance.now();
    await begin(one, two, cluster);
    await runServices(one, cluster);
    await useEngineNetworks(one, localSockets(cluster.socketOf("host1")).docker);
    await runStack(one, directory);
    await end(one, two);
    t.log(`the day took ${((performance.now() - begunMs) / 1000).toFixed(1)} s`);
  } catch (error) {
    t.log(cluster.logs());
    throw error;
  } finally {
    await cluster.remove();
  }
});

const NO_SWARM =
  'This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again.';
const WORKER =
  "This node is not a swarm manager. Worker nodes can't be used to view or modify cluster state. Please run this command on a manager node or promote the current node to a manager.";

async function begin(one: DockerCliUser, two: DockerCliUser, cluster: Cluster): Promise<void> {
  const { t } = one;
  const { address } = cluster.host("host1");
  await one.fails("node ls", NO_SWARM);
  await one.fails("swarm leave", "This node is not part of a swarm");
  t.regex(
    await one.docker("swarm init"),
    /^Swarm initialized: current node \(\w{25}\) is now a manager\.\n\n.*--token SWMTKN-1-/s,
  );
  await one.fails(
    "swarm init",
    'This node is already part of a swarm. Use "docker swarm leave" to leave this swarm and join another one.',
  );
  const token = await one.docker("swarm join-token -q worker");
  t.is(await two.docker(`swarm join --token ${token} ${address}:2377`), "This node joined a swarm as a worker.");
  await two.fails("service ls", WORKER);
  t.regex(await one.docker("node ls"), /^ID +HOSTNAME +STATUS +AVAILABILITY +MANAGER STATUS +ENGINE VERSION\n/);
  await one.until(
    "node ls --format {{.Hostname}}:{{.Status}}:{{.ManagerStatus}}",
    /^host1:Ready:Leader\nhost2:Ready:$/m,
  );
  // docker does not try again when the node reports its engine meanwhile.
  await cluster.untilReady();
  await one.docker("node update --label-add zone=a host2");
  const { ID } = await one.inspect<{ readonly ID: string }>("node", "host2");
  t.is(await one.docker("node ls -q --filter node.label=zone=a"), ID);
  await one.fails(
    "node rm host2",
    `rpc error: code = FailedPrecondition desc = node ${ID} is not down and can't be removed`,
  );
  await one.fails("node inspect host3", /host3/);
}

/** Flags that speed up the tests. A shell running as PID 1 ignores SIGTERM, so each stop would otherwise take ten seconds. */
const QUICK =
  "--stop-signal KILL --update-monitor 100ms --rollback-monitor 100ms --rollback-parallelism 0 --no-resolve-image";
/** A server that listens on the published port, because a task counts as running only once it does. */
const WEB_SERVER = ["sh", "-c", "cat /run/secrets/pass /motd; echo; exec httpd -f -p 80"];

interface InspectedService {
  readonly Spec: { readonly TaskTemplate: { readonly ContainerSpec: { readonly Image: string } } };
  readonly PreviousSpec?: InspectedService["Spec"];
}

/** Templates of `inspect` for which tsctl has to print what docker does. */
const TEMPLATES: Readonly<Record<string, string>> = {
  service: `{{.ID}} {{.Version.Index}} {{.Spec.Labels}} {{index .Spec.Labels "none"}} {{json .CreatedAt}}
    {{.Spec.Mode.Replicated.Replicas}} {{if .Spec.Mode.Global}}global{{end}} {{json .Spec.Mode}}
    {{if .UpdateStatus}}{{.UpdateStatus.State}}{{else}}none{{end}} {{with .PreviousSpec}}{{.TaskTemplate.ContainerSpec.Image}}{{end}}
    {{with .Spec.UpdateConfig}}{{.Parallelism}} {{.Delay}} {{.Monitor}} {{.Order}} {{json .}}{{end}}
    {{with .Spec.TaskTemplate}}{{.Resources.Limits.Pids}} {{.Resources.Limits.MemoryBytes}} {{.RestartPolicy.Delay}}
    {{with .ContainerSpec}}{{.Image}} {{join .Args " "}} {{.Env}} {{.TTY}} {{.StopGracePeriod}} {{.CapabilityAdd}} {{.Sysctls}}
    {{if .Healthcheck}}checked{{end}} {{json .Secrets}} {{range .Configs}}{{.File.Name}}{{end}}{{end}}{{end}}
    {{(index .Endpoint.Ports 0).PublishedPort}} {{json .Endpoint.VirtualIPs}}`,
  task: `{{.Status.ContainerStatus.ContainerID}} {{.Status.ContainerStatus.ExitCode}} {{.Status.State}} {{.Status.Err}} {{.NodeID}}
    {{.Slot}} {{.Labels}} {{.Spec.ContainerSpec.Image}} {{range .Status.PortStatus.Ports}}{{.PublishedPort}}{{end}}
    {{range .NetworksAttachments}}{{.Network.ID}} {{.Network.Spec.Name}} {{.Network.Spec.Ingress}} {{.Addresses}}{{end}}`,
  node: `{{.Description.Hostname}} {{.Spec.Role}} {{.Spec.Labels.zone}} {{.Status.Addr}} {{.Description.Resources.NanoCPUs}}
    {{.Description.Engine.EngineVersion}} {{.Description.TLSInfo.TrustRoot}} {{if .ManagerStatus}}manager{{end}}`,
  network: `{{.ID}} {{.Name}} {{.Driver}} {{.Attachable}} {{.Options}} {{json .Labels}} {{.ConfigOnly}}
    {{range .IPAM.Config}}{{.Subnet}} {{.Gateway}}{{end}}`,
  secret: "{{.ID}} {{json .Spec}} {{len .Spec.Data}} {{if .Spec.Driver}}driver{{end}}",
  config: "{{.ID}} {{json .Spec}} {{json .UpdatedAt}}",
};

async function compareTemplates(one: DockerCliUser, cluster: Cluster): Promise<void> {
  const task = await one.docker("service ps -q --no-trunc web");
  const names = { service: "web", task, node: "host2", network: "back", secret: "pass", config: "motd" };
  for (const [kind, name] of Object.entries(names)) {
    const format = ["--format", `${TEMPLATES[kind]}.`];
    const wanted = await one.docker(`${kind === "task" ? "" : `${kind} `}inspect ${name}`, { rest: format });
    one.t.is(cluster.control([kind, "inspect", name, ...format]).trimEnd(), wanted, kind);
  }
}

async function runServices(one: DockerCliUser, cluster: Cluster): Promise<void> {
  const { t } = one;
  await Promise.all([
    one.docker("network create -d overlay --label of=day back"),
    one.docker("secret create pass -", { input: "hunter2 " }),
    one.docker("config create motd -", { input: "good morning" }),
  ]);
  t.is(
    await one.docker("network ls --filter label=of=day --format {{.Name}}:{{.Driver}}:{{.Scope}}"),
    "back:overlay:swarm",
  );
  const taken = "rpc error: code = AlreadyExists desc = secret pass already exists";
  await one.fails("secret create pass -", taken, { input: "x" });

  const wishes = `--network back -p 8080:80 --secret pass --config source=motd,target=/motd --limit-pids 50 ${QUICK}`;
  await one.docker(`service create --quiet --name web ${wishes} day:1`, { rest: WEB_SERVER });
  t.regex(await one.docker("service ls"), /\n\w{12} +web +replicated +1\/1 +day:1 +\*:8080->80\/tcp$/);
  t.regex(
    await one.docker("service ps web"),
    /^ID +NAME +IMAGE +NODE +DESIRED STATE +CURRENT STATE +ERROR +PORTS\n\w{12} +web\.1 +day:1 +host[12] +Running +Running /,
  );
  await one.until("service logs --raw web", /^hunter2 good morning\n$/);
  await compareTemplates(one, cluster);

  t.is(await one.docker("service scale --detach web=2"), "web scaled to 2");
  await one.docker("service update --quiet --no-resolve-image --update-parallelism 0 --image day:2 web");
  // docker watches the tasks for as long as the manager does, and may be done first.
  const state = "service inspect --format {{.UpdateStatus.State}} web";
  await one.until(state, /^completed$/m);
  const updated = await one.inspect<InspectedService>("service", "web");
  t.is(updated.Spec.TaskTemplate.ContainerSpec.Image, "day:2");
  t.is(updated.PreviousSpec?.TaskTemplate.ContainerSpec.Image, "day:1");

  await one.docker("service rollback --quiet web");
  await one.until(state, /^rollback_completed$/m);
  const restored = await one.inspect<InspectedService>("service", "web");
  t.is(restored.Spec.TaskTemplate.ContainerSpec.Image, "day:1");

  await one.docker("node update --availability drain host2");
  await one.until(
    "service ps web --filter desired-state=running --format {{.Node}}:{{.CurrentState}}",
    /^(host1:Running .*\n){2}$/,
  );
  await one.docker("node update --availability active host2");

  const used = "rpc error: code = InvalidArgument desc = secret 'pass' is in use by the following service: web";
  await one.fails("secret rm pass", used);
  t.is(await one.docker("service rm web"), "web");
  await one.fails("service inspect web", /no such service: web/);
  t.is(await one.docker("secret rm pass"), "pass");
  t.is(await one.docker("config rm motd"), "motd");
  t.is(await one.docker("network rm back"), "back");
}

/** docker looks up the network of a new service first; other clients, and `stack deploy`, send it as the user has named it. */
async function useEngineNetworks(one: DockerCliUser, socketPath: string): Promise<void> {
  const { t } = one;
  const post = (Target: string) => {
    const spec = {
      Name: "on",
      Mode: { Replicated: { Replicas: 0 } },
      TaskTemplate: { ContainerSpec: { Image: "day:1" }, Networks: [{ Target }] },
    };
    const curl = ["-s", "--unix-socket", socketPath, "--json", JSON.stringify(spec), "http://docker/services/create"];
    return execFileSync("curl", curl, { encoding: "utf8" });
  };
  const create = (id: string) =>
    one.docker(`service create --detach --replicas 0 --name on --network ${id} ${QUICK} day:1`);
  for (const [name, send] of [
    ["host", post],
    ["host", create],
    ["bridge", post],
  ] as const) {
    await send(await one.docker(`network ls --quiet --filter name=^${name}$`));
    const target = await one.docker(
      "service inspect --format {{range.Spec.TaskTemplate.Networks}}{{.Target}}{{end}} on",
    );
    t.is(await one.docker(`network inspect --format {{.Name}}:{{.Scope}} ${target}`), `${name}:swarm`);
    await one.docker("service rm on");
  }
  await one.docker("network create local");
  t.regex(post("local"), /The network local cannot be used with services/);
  await one.docker("network rm local");
}

const STACK = `version: "3.8"
services:
  web:
    image: day:1
    command: sh -c "cat /run/secrets/pass /motd; echo; exec sleep 1000000"
    stop_signal: KILL
    networks: { back: { aliases: [www] } }
    secrets: [pass]
    configs: [{ source: motd, target: /motd, mode: 0440 }]
    deploy: { labels: { tier: front } }
  tool:
    image: day:1
    command: sleep 1000000
    stop_signal: KILL
    deploy: { mode: global }
networks: { back: { attachable: true } }
secrets: { pass: { file: ./pass } }
configs: { motd: { file: ./motd } }
`;

async function runStack(one: DockerCliUser, directory: string): Promise<void> {
  const { t } = one;
  const file = join(directory, "shop.yml");
  writeFileSync(file, STACK);
  writeFileSync(join(directory, "pass"), "hunter3 ");
  writeFileSync(join(directory, "motd"), "good evening");
  const made = (await one.docker(`stack deploy --resolve-image never -c ${file} shop`)).split("\n").sort();
  t.deepEqual(made, [
    "Creating config shop_motd",
    "Creating network shop_back",
    "Creating network shop_default",
    "Creating secret shop_pass",
    "Creating service shop_tool",
    "Creating service shop_web",
  ]);
  await one.until(
    "stack services shop --format {{.Name}}:{{.Mode}}:{{.Replicas}}",
    /^shop_tool:global:2\/2\nshop_web:replicated:1\/1$/m,
  );
  t.is(await one.docker("stack ls --format {{.Name}}:{{.Services}}"), "shop:2");
  await one.until("service logs --raw shop_web", /^hunter3 good evening$/m);
  t.regex(
    await one.docker(`stack deploy --resolve-image never -c ${file} shop`),
    /^Updating service shop_\w+ \(id: \w{25}\)$/m,
  );
  t.regex(await one.docker("stack rm shop"), /^Removing service shop_tool\nRemoving service shop_web\n/);
  for (const kind of ["service", "secret", "config"]) t.is(await one.docker(`${kind} ls -q`), "", kind);
  t.is(await one.docker("network ls --filter name=shop -q"), "");
}

async function end(one: DockerCliUser, two: DockerCliUser): Promise<void> {
  const { t } = one;
  t.is(await two.docker("swarm leave"), "Node left the swarm.");
  await one.until("node ls --format {{.Hostname}}:{{.Status}}", /^host2:Down$/m);
  t.is(await one.docker("node rm host2"), "host2");
  await one.fails(
    "swarm leave",
    /^Error response from daemon: You are attempting to leave the swarm on a node that is participating as a manager\. Removing the last manager erases all current state/,
  );
  t.is(await one.docker("swarm leave --force"), "Node left the swarm.");
  await one.fails("node ls", NO_SWARM);
}
