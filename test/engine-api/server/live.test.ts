/** Tests real Docker clients against a node with an engine, all at one address. Needs root. */
import { execFileSync, spawnSync } from "node:child_process";
import { chownSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import test from "ava";
import { Cluster } from "../../../scripts/fabric/cluster.js";
import { chosenEngine } from "../../../scripts/fabric/engine-choice.js";
import { inNamespaceCommand } from "../../../scripts/fabric/host-fabric.js";
import { makeImage } from "../../../scripts/fabric/image.js";
import { until } from "../../../scripts/fabric/poll.js";
import { localSockets } from "../../../src/model/nodes/local-sockets.js";
import { running, tasks } from "../../cluster/with-cluster.js";
import { RegistryBed } from "../../operations/image/registry-bed.js";
import { slowTest } from "../../slow-test.js";

const PORT = 2376;
const IMAGE = "api:1";

let cluster: Cluster;
let folder: string;
let socket: string;
let registry: RegistryBed;
/** The registry's address on the node. */
let registryAddress: string;

test.before(async (t) => {
  t.timeout(120_000);
  folder = mkdtempSync(join(tmpdir(), "tswarm-docker-"));
  const daemonArguments = ["--docker-api-addr", `0.0.0.0:${PORT}`];
  // The machine's disk may be full enough for the node to remove images by itself.
  daemonArguments.push("--image-gc-high-threshold", "100");
  const engines = { "node-generic-resources": ["gpu=first"] };
  cluster = await Cluster.start({ tag: `ea${process.pid % 10000}`, hosts: ["host1"], engines, daemonArguments });
  socket = localSockets(cluster.socket).docker;
  const archive = makeImage({ tags: [IMAGE], config: { Cmd: ["sleep", "1000000"], StopSignal: "SIGKILL" } });
  await cluster.engines.of("host1").load(archive);
  registry = await RegistryBed.start();
  registryAddress = await registry.serveIn(cluster.hosts[0]!.namespace);
});

test.after.always(async () => {
  registry?.stop();
  await cluster?.remove();
  rmSync(folder, { recursive: true, force: true });
});

/** @returns what the command prints, its errors included */
function docker(...args: readonly string[]): string {
  return dockerWith({}, ...args);
}

function dockerWith({ input = "" }: { readonly input?: string }, ...args: readonly string[]): string {
  const env = { PATH: process.env.PATH, DOCKER_HOST: `unix://${socket}`, DOCKER_CONFIG: folder };
  const { stdout, stderr } = spawnSync("docker", args, { env, input, encoding: "utf8", timeout: 60_000 });
  return `${stdout}${stderr}`.trim();
}

slowTest("docker runs containers, commands in them and builds, as with the engine itself", (t) => {
  const id = docker("run", "--detach", "--name", "one", IMAGE);
  t.regex(id, /^\w{64}$/);
  t.is(docker("exec", "one", "sh", "-c", "echo out; echo err >&2"), "out\nerr");
  const long = "abcdefgh\n".repeat(50_000);
  t.is(dockerWith({ input: long }, "exec", "--interactive", "one", "wc", "-c"), String(long.length));
  t.is(dockerWith({ input: "hello" }, "run", "--rm", "--interactive", IMAGE, "cat"), "hello");
  const file = `FROM ${IMAGE}\nRUN echo made >/made\n`;
  t.regex(dockerWith({ input: file }, "build", "--quiet", "--tag", "made:1", "-"), /sha256:\w{64}/);
  t.is(docker("run", "--rm", "made:1", "cat", "/made"), "made");
  t.is(docker("ps", "--format", "{{.Names}}"), "one");
  t.is(docker("rm", "--force", "one"), "one");
});

/** Calls the API without a client, whose own version could be too old. */
function callApi(path: string, body?: object) {
  const post = body ? ["--header", "content-type: application/json", "--data", JSON.stringify(body)] : [];
  return JSON.parse(String(execFileSync("curl", ["-s", "--unix-socket", socket, ...post, `http://docker${path}`])));
}

slowTest("a umask takes effect from API 1.56 on, and a task with one waits for such an engine", async (t) => {
  const { ApiVersion: version } = callApi("/version");
  const create = ["service", "create", "-d", "--name", "masked", "--no-resolve-image", "--image", IMAGE];
  const label = (value: string) => ["--container-label", `com.tswarm.umask=${value}`];
  t.regex(cluster.outcome([...create, ...label("089")]).stderr, /an octal number/);
  cluster.control([...create, ...label("027"), "--", "sh", "-c", "umask; exec sleep 1000000"]);
  if (Number(version.split(".")[1]) < 56) {
    const reason = () => cluster.control(["service", "ps", "--no-trunc", "masked"]);
    await until("the task waits", () => /needs a node of tswarm with Docker Engine 29\.8/.test(reason()));
  } else {
    t.is(await outputsOf("masked")(), "0027");
    t.is(cluster.control(["exec", "masked.1", "--", "sh", "-c", "umask"]).trim(), "0027");
    const HostConfig = { Umask: 0o077, Annotations: { mask: "private" } };
    const { Id: id } = callApi("/v1.56/containers/create", { Image: IMAGE, Cmd: ["sh", "-c", "umask"], HostConfig });
    t.is(docker("start", "--attach", id), "0077");
    const filters = encodeURIComponent('{"annotation":["mask=private"],"is-task":["false"]}');
    t.like(callApi(`/v${version}/containers/json?all=1&filters=${filters}`), { length: 1, 0: { Id: id } });
    docker("rm", id);
  }
  await removeService("masked");
});

slowTest("BuildKit builds from a folder of the client", (t) => {
  const context = join(folder, "context");
  mkdirSync(context);
  writeFileSync(join(context, "Dockerfile"), `FROM ${IMAGE}\nCOPY Dockerfile /sent\n`);
  // Debian 12's own client has BuildKit built in; later ones need buildx.
  const env = { DOCKER_HOST: `unix://${socket}`, DOCKER_CONFIG: folder, DOCKER_BUILDKIT: "1" };
  execFileSync("/usr/bin/docker", ["build", "--quiet", "--tag", "sent:1", context], { env });
  t.regex(docker("run", "--rm", "sent:1", "cat", "/sent"), /^COPY Dockerfile/m);
});

slowTest("docker steers the swarm at the same address, and shows its tasks as containers", async (t) => {
  t.regex(docker("node", "ls"), /host1 +Ready +Active +Leader/);
  t.regex(docker("network", "create", "--driver", "overlay", "--attachable", "shop"), /^\w{25}$/);
  const command = ["sh", "-c", "echo it runs; sleep 1000000"];
  const create = ["service", "create", "--detach", "--no-resolve-image", "--name", "web", "--network", "shop"];
  create.push("--publish", "mode=host,published=8081,target=81");
  t.regex(docker(...create, IMAGE, ...command), /^\w{25}$/);
  const label = "label=com.docker.swarm.service.name=web";
  await until("the container runs", () => docker("ps", "--quiet", "--filter", label) !== "", { intervalMs: 100 });
  t.regex(docker("ps", "--filter", label, "--format", "{{.Names}}"), /^web\.1\.\w{25}$/);
  await until("its output is logged", () => docker("service", "logs", "--raw", "web").includes("it runs"), {
    intervalMs: 100,
  });
  t.regex(docker("service", "ps", "web"), /web\.1 .*host1 +Running/);

  const networks = docker("network", "ls", "--format", "{{.Name}} {{.Scope}}").split("\n");
  t.deepEqual(networks.sort(), ["bridge local", "host local", "ingress swarm", "none local", "shop swarm"]);
  t.is(docker("network", "inspect", "--format", "{{.Scope}}", "bridge", "shop"), "local\nswarm");
  await until("the task serves", () => cluster.runningTasks("web") === 1, { intervalMs: 100 });
  t.is(docker("run", "--rm", "--network", "shop", IMAGE, "nslookup", "web").match(/^Name:\t(.*)$/m)?.[1], "web");
  const id = docker(
    "ps",
    "--quiet",
    "--filter",
    "network=shop",
    "--filter",
    "publish=8081",
    "--filter",
    "is-task=true",
  );
  t.is(docker("exec", id, "hostname"), id);
  t.is(docker("ps", "--format", "{{.Networks}} {{.Ports}}"), "shop 0.0.0.0:8081->81/tcp");
  const address = docker("inspect", "--format", "{{.NetworkSettings.Networks.shop.IPAddress}}", id);
  t.true(docker("exec", id, "nslookup", "-type=a", id).endsWith(`Address: ${address}`));
  const members = "{{range .Containers}}{{.IPv4Address}}{{end}} {{len .Peers}} {{len .Services.web.Tasks}}";
  t.is(docker("network", "inspect", "--verbose", "--format", members, "shop"), `${address}/22 1 1`);
  const inspectAt = (version: string) =>
    JSON.parse(
      String(execFileSync("curl", ["-s", "--unix-socket", socket, `http://docker/${version}/networks/ingress`])),
    );
  t.deepEqual(
    [inspectAt("v1.51").Status, inspectAt("v1.52").Status],
    [undefined, { IPAM: { Subnets: { "10.64.0.0/20": { IPsInUse: 4, DynamicIPsAvailable: 4092 } } } }],
    "the node has an address, and three are reserved",
  );
  const stats = ["--silent", "--unix-socket", socket, `http://docker/containers/${id}/stats?stream=0&one-shot=1`];
  t.regex(execFileSync("curl", stats, { encoding: "utf8" }), /"networks":\{.*"eth0":\{"rx_bytes":\d+/);
  docker("network", "create", "--driver", "overlay", "idle");
  t.is(docker("network", "prune", "--force"), "Deleted Networks:\nidle");

  t.is(docker("service", "rm", "web"), "web");
  t.is(docker("network", "rm", "shop"), "shop");
});

slowTest("containers and processes resolve their own hostname and their peers', from a template too", async (t) => {
  cluster.control(["network", "create", "names"]);
  const lookUp = "set -- $(busybox nslookup -type=a $0 | grep -v 127.0.0.11 | grep Address); echo $0 $2";
  const script = `hosts=$(grep -w $(hostname) /etc/hosts); echo $(sh -c '${lookUp}' $(hostname)) $hosts; exec sleep 1000000`;
  const hostname = ["--hostname", "{{.Service.Name}}-{{.Task.Slot}}"];
  const container = ["--no-resolve-image", "--image", IMAGE];
  const program = ["--env", `PATH=${join(import.meta.dirname, "../../../busybox/bin")}:/usr/bin:/bin`];
  const services = {
    box: [...container, "--network", "names"],
    lonebox: container,
    program: [...program, "--network", "names"],
    loneprogram: program,
  };
  for (const [name, flags] of Object.entries(services)) {
    cluster.control(["service", "create", "-d", "--name", name, ...hostname, ...flags, "--", "sh", "-c", script]);
  }
  const said = new Map<string, string>();
  for (const name of Object.keys(services)) {
    const line = () => cluster.control(["service", "logs", "--raw", name]).trim();
    await until(`${name} has looked itself up`, () => line() !== "" && cluster.runningTasks(name) === 1);
    said.set(name, line());
    t.regex(line(), new RegExp(`^${name}-1 ([\\d.]+) \\1 ${name}-1$`), "by DNS and in /etc/hosts");
  }
  for (const [name, peer] of [
    ["box", "program"],
    ["program", "box"],
  ] as const) {
    const found = cluster.control(["exec", `${name}.1`, "--", "sh", "-c", lookUp, `${peer}-1`]).trim();
    t.is(found, said.get(peer)!.split(" ", 2).join(" "));
  }
  cluster.control(["service", "rm", ...Object.keys(services)]);
  await until("the containers are gone", () => docker("ps", "--all", "--quiet", "--filter", "name=box") === "");
  await until("the network is removed", () => cluster.outcome(["network", "rm", "names"]).status === 0);
});

/** Gives a tag to an image whose containers print a version. */
function build(tag: string, version: string): Promise<void> {
  const config = { Cmd: ["sh", "-c", `echo ${version}; exec sleep 1000000`], StopSignal: "SIGKILL" };
  return cluster.engines.of("host1").load(makeImage({ tags: [tag], config }));
}

/** Pushes a new image, and removes it from the node. @returns its digest */
async function push(tag: string, version: string): Promise<string> {
  await build(tag, version);
  const digest = /digest: (\S+)/.exec(docker("push", tag))![1]!;
  docker("rmi", tag);
  return digest;
}

/** Returns a function that waits for the next task of a service to run and print something, and returns that. */
function outputsOf(service: string): () => Promise<string> {
  const seen = new Set<string>();
  return async () => {
    let output = "";
    await until(`a new task of ${service} prints`, () => {
      const task = running(cluster, service).find(({ id }) => !seen.has(id));
      if (task) output = cluster.control(["service", "logs", "--raw", task.id]).trim();
      if (task && output !== "") seen.add(task.id);
      return output !== "";
    });
    return output;
  };
}

async function removeService(service: string): Promise<void> {
  cluster.control(["service", "rm", service]);
  await until("its containers are gone", () => docker("ps", "--all", "--quiet", "--filter", `name=${service}`) === "");
}

slowTest("a bare tag is resolved for a revision, and its images can be pruned once nothing names them", async (t) => {
  const tag = `${registryAddress}/app:latest`;
  const output = outputsOf("tagged");
  const first = await push(tag, "v1");
  const second = await push(`${registryAddress}/app:next`, "v2");
  docker("service", "create", "--detach", "--no-resolve-image", "--name", "tagged", tag);
  t.is(await output(), "v1");
  t.true(cluster.control(["service", "ps", "tagged"]).includes(first.slice(0, 19)));
  const typo = docker("service", "update", "--detach", "--image", `${tag}s`, "tagged");
  t.regex(typo, /image \S+ is not in its registry, and no node has it/);

  await push(tag, "v2");
  docker("service", "update", "--detach", "--force", "tagged");
  t.is(await output(), "v2");

  const images = (...words: readonly string[]) => {
    const rows: { names: string[] }[] = JSON.parse(cluster.control(["image", ...words, "--format", "json"]));
    return [first, second].filter((digest) => rows.some(({ names }) => names.join().includes(digest)));
  };
  t.deepEqual(images("prune"), []);
  await removeService("tagged");
  await until("both images are unused", () => images("prune", "--dry-run").length === 2);
  t.deepEqual(images("ls"), [first, second]);
  t.deepEqual(images("prune"), [first, second]);
  t.deepEqual(images("ls"), []);
});

slowTest("a rebuilt image is deployed by tsctl and by docker, and not by a restart", async (t) => {
  const image = `${registryAddress}/built:1`;
  const file = join(folder, "compose.yaml");
  const deploy = { update_config: { monitor: "1ms" }, restart_policy: { delay: "1ms" } };
  writeFileSync(file, JSON.stringify({ version: "3.8", services: { web: { image, deploy } } }));
  const output = outputsOf("built_web");
  const byTsctl = () => cluster.outcome(["stack", "deploy", "--detach", "-c", file, "built"]).stderr;
  await build(image, "v1");
  byTsctl();
  t.is(await output(), "v1");

  await build(image, "v2");
  const said = byTsctl();
  t.regex(said, /so the local image is used/);
  t.notRegex(said, /digest|nothing to change/);
  t.is(await output(), "v2");

  // docker does not try again when the manager changes the service meanwhile.
  const state = () => docker("service", "inspect", "--format", "{{.UpdateStatus.State}}", "built_web");
  await until("the update has completed", () => state() === "completed");
  // This engine deletes a build when its only tag moves.
  if (chosenEngine().release === "trixie" && chosenEngine().store === "containerd") docker("tag", image, "kept:v2");
  await build(image, "v3");
  docker("kill", docker("ps", "--quiet", "--filter", "name=built_web"));
  t.is(await output(), "v2");
  docker("stack", "deploy", "-c", file, "built");
  t.is(await output(), "v3");
  await removeService("built_web");
  cluster.control(["stack", "rm", "built"]);
});

slowTest(
  "a container gets the engine's generic resources, host-gateway, and log options without a driver",
  async (t) => {
    const settings = ["--generic-resource", "gpu=1", "--host", "node:host-gateway", "--log-opt", "max-size=1m"];
    const script = "echo $DOCKER_RESOURCE_GPU $(grep -w node /etc/hosts); exec sleep 1000000";
    const create = ["service", "create", "-d", "--name", "settings", "--no-resolve-image", "--image", IMAGE];
    cluster.control([...create, ...settings, "--", "sh", "-c", script]);
    t.is(await outputsOf("settings")(), `first ${cluster.hosts[0]!.address} node`);
    const id = docker("ps", "--quiet", "--filter", "name=settings");
    t.is(docker("inspect", "--format", "{{json .HostConfig.LogConfig.Config}}", id), '{"max-size":"1m"}');
    await removeService("settings");
  },
);

slowTest("behind a virtual IP, a new task runs once it listens, and the old one's connection may finish", async (t) => {
  cluster.control(["network", "create", "echoes"]);
  const create = (name: string, script: string, ...flags: readonly string[]) => {
    const common = ["--name", name, "--network", "echoes", "--no-resolve-image", "--image", IMAGE];
    cluster.control(["service", "create", "-d", ...common, ...flags, "--", "sh", "-c", script]);
  };
  const patient = ["--update-order", "start-first", "--drain-timeout", "1h", "--env", "DELAY=0"];
  create("echo", "sleep $DELAY; exec nc -ll -p 80 -e cat", ...patient);
  const connect = "until echo | nc echo 80; do usleep 100000; done >/dev/null 2>&1";
  create("caller", `${connect}; while echo .; do usleep 100000; done | nc echo 80; echo closed; exec sleep 1000000`);
  const heard = () => cluster.control(["service", "logs", "--raw", "caller"]);
  await until("the caller is connected", () => heard() !== "" && running(cluster, "echo").length === 1);

  const old = running(cluster, "echo")[0]!.id;
  cluster.control(["service", "update", "-d", "--env-add", "DELAY=1.5", "echo"]);
  const next = () => running(cluster, "echo").find(({ id }) => id !== old)?.id;
  await until("the new task runs", () => next() !== undefined);
  t.regex(cluster.control(["exec", next()!, "--", "netstat", "-ltn"]), /:80 /);
  const enough = heard().length + ".\n".length * 15;
  await until("the connection goes on for a while", () => heard().length >= enough || heard().includes("closed"));
  t.notRegex(heard(), /closed/);

  await removeService("caller");
  await until(
    "the old task stops",
    () => tasks(cluster, "echo").find(({ id }) => id === old)?.currentState === "shutdown",
  );
  await removeService("echo");
  await until("the network is removed", () => cluster.outcome(["network", "rm", "echoes"]).status === 0);
});

slowTest("/info and /version have both halves, and events of both come in one stream", async (t) => {
  const form = "{{.Swarm.LocalNodeState}} {{.Swarm.Nodes}} {{.Driver}} {{.Images}}";
  t.regex(docker("info", "--format", form), /^active 1 overlay(2|fs) [1-9]/);
  t.regex(docker("version", "--format", "{{json .Server.Components}}"), /"Engine".*"tswarm"/);
  const begunS = Math.floor(Date.now() / 1000);
  const client = new Docker({ socketPath: socket });
  const events = await client.getEvents();
  let text = "";
  events.on("data", (part) => {
    text += part;
  });
  docker("config", "create", "greeting", "/etc/hostname");
  docker("run", "--rm", IMAGE, "true");
  await until("both events arrive", () => text.includes('"greeting"') && text.includes('"die"'));
  (events as Readable).destroy();
  // docker cuts the present time to whole seconds.
  const past = ["events", "--since", String(begunS), "--until", "0s", "--filter", "type=container"];
  await until("the container's exit is among past events", () => docker(...past).includes("container die"), {
    intervalMs: 200,
  });
  t.false(docker(...past).includes("config create"), "the filter applies to the cluster's events too");
});

interface DockerClient {
  ping(): Promise<Buffer>;
  getEvents(): Promise<NodeJS.ReadableStream>;
  createSecret(spec: object): Promise<{ readonly id: string }>;
  createContainer(spec: object): Promise<Container>;
  listNodes(): Promise<readonly object[]>;
}

interface Container {
  start(): Promise<void>;
  exec(options: object): Promise<{ start(options: object): Promise<NodeJS.ReadWriteStream> }>;
  remove(options: object): Promise<void>;
}

/** dockerode ships no type declarations. */
const Docker = createRequire(import.meta.url)("dockerode") as new (options: object) => DockerClient;

slowTest("dockerode works: it copies a whole secret into the first line, and takes connections over", async (t) => {
  const client = new Docker({ socketPath: socket });
  t.is(String(await client.ping()), "OK");
  t.is((await client.listNodes()).length, 1);
  const Data = Buffer.alloc(300_000, "secret").toString("base64");
  t.regex((await client.createSecret({ Name: "long", Data })).id, /^\w{25}$/);
  const container = await client.createContainer({ Image: IMAGE });
  await container.start();
  const exec = await container.exec({ Cmd: ["cat"], AttachStdin: true, AttachStdout: true });
  const stream = await exec.start({ hijack: true, stdin: true });
  let text = "";
  stream.on("data", (part) => {
    text += part;
  });
  stream.end("through");
  await new Promise((resolve) => stream.once("end", resolve));
  t.true(text.endsWith("through"));
  await container.remove({ force: true });
});

slowTest("the manager's own user may not use the socket that leads to the engine", (t) => {
  const asNobody = ["--reuid=nobody", "--regid=nogroup", "--clear-groups"];
  const ask = ["curl", "--silent", "--unix-socket", socket, "http://docker/containers/json"];
  t.regex(execFileSync("setpriv", [...asNobody, ...ask], { encoding: "utf8" }), /tswarm's manager may not/);
});

/** Runs a container that has a value in its environment, its command, its check and its labels, beside a volume with one in its options. */
async function withPlantedContainer(look: (id: string) => void): Promise<void> {
  docker("volume", "create", "--opt", "type=tmpfs", "--opt", "device=planted-device", "shared");
  const id = docker(
    ...["run", "--detach", "--env", "KEY=planted-variable", "--label", "com.tswarm.primary-check=check planted-label"],
    ...["--health-cmd", "echo planted-check", "--health-interval", "1s"],
    ...[IMAGE, "sh", "-c", "while sleep 1000; do :; done", "planted-argument"],
  );
  await until("the check has run", () => docker("inspect", "--format", "{{.State.Health.Status}}", id) === "healthy");
  look(id);
  docker("rm", "--force", id);
  docker("volume", "rm", "shared");
}

slowTest(
  "by TCP: people with client certificates of the cluster, until they are taken back; no nodes, nobody else",
  async (t) => {
    const { namespace, address } = cluster.hosts[0]!;
    const stateDir = join(cluster.directory, "host1");
    const anna = join(folder, "anna.pem");
    const eve = join(folder, "eve.pem");
    cluster.control(["cluster", "client-certificate", "--output", anna, "anna"]);
    cluster.control(["cluster", "client-certificate", "--read-only", "--output", eve, "eve"]);
    const remote = (certificate: string, ...args: readonly string[]) => {
      const tls = ["--tlscacert", join(stateDir, "docker-api.pem"), "--tlscert", certificate, "--tlskey", certificate];
      const all = ["docker", "--host", `tcp://${address}:${PORT}`, "--tlsverify", ...tls, ...args];
      const [program, ...rest] = inNamespaceCommand(namespace, all);
      const { stdout, stderr } = spawnSync(program!, rest, { encoding: "utf8", timeout: 30_000, input: "" });
      return `${stdout}${stderr}`.trim();
    };
    t.regex(remote(anna, "node", "ls"), /host1 +Ready/);
    t.is(remote(anna, "run", "--rm", IMAGE, "echo", "hello"), "hello");

    t.regex(remote(eve, "service", "ls"), /^ID +NAME/);
    t.regex(remote(eve, "run", "--rm", IMAGE), /is read-only/);
    t.regex(remote(eve, "swarm", "join-token", "worker"), /is read-only/);

    await withPlantedContainer((id) => {
      const commands = [
        ["inspect", id],
        ["ps", "--no-trunc", "--format", "{{json .}}"],
        ["top", id],
        ["system", "df", "--verbose", "--format", "{{json .}}"],
        ["volume", "inspect", "shared"],
        ["events", "--since", "1", "--until", "0s", "--filter", `container=${id}`],
      ];
      for (const command of commands) {
        t.regex(remote(anna, ...command), /planted/, command[0]);
        const shown = remote(eve, ...command);
        t.notRegex(shown, /planted/, command[0]);
        t.regex(shown, /\(hidden\)/, command[0]);
      }
    });

    const node = join(folder, "node.pem");
    const ofNode = ["swarm-node.key", "swarm-node.crt"].map((name) =>
      readFileSync(join(stateDir, "certificates", name)),
    );
    writeFileSync(node, Buffer.concat(ofNode));
    t.regex(remote(node, "ps"), /not a client certificate/);
    const bare = ["curl", "--silent", "--show-error", "--insecure", `https://${address}:${PORT}/info`];
    const [program, ...rest] = inNamespaceCommand(namespace, bare);
    const { stdout, status } = spawnSync(program!, rest, { encoding: "utf8" });
    t.is(stdout, "");
    t.not(status, 0);

    cluster.control(["cluster", "client-certificate", "--revoke", "anna"]);
    await until("the certificate is refused", () => /was revoked/.test(remote(anna, "ps")), { limitMs: 10_000 });
  },
);

slowTest(
  "tasks get tswarm's socket for Docker's, and mounted sockets work after a restart of the daemon",
  async (t) => {
    const engineSocket = cluster.engines.of("host1").socket;
    chownSync(engineSocket, 0, 4242);
    const create = ["service", "create", "--detach", "--no-resolve-image", "--name"];
    const mount = ["--mount", "type=bind,source=/var/run/docker.sock,target=/socket"];
    docker(...create, "full", ...mount, "--container-label", "tswarm.stack.container-name=front", IMAGE);
    docker(...create, "reader", ...mount, "--container-label", "com.tswarm.docker-socket.read-only=true", IMAGE);
    docker("run", "--detach", "--name", "plain", "--read-only", "--volume", `${socket}:/socket`, IMAGE);
    const socketIn = async (name: string) => {
      const id = () => docker("ps", "--quiet", "--filter", `name=^${name}`);
      await until(`${name} runs`, () => id() !== "", { intervalMs: 100 });
      return `/proc/${docker("inspect", "--format", "{{.State.Pid}}", id())}/root/socket`;
    };
    const full = await socketIn("full");
    const reader = await socketIn("reader");
    const plain = await socketIn("plain");
    const ask = (path: string, request: string) =>
      spawnSync("curl", ["--silent", "--unix-socket", path, `http://docker${request}`], { encoding: "utf8" }).stdout;
    const fullId = docker("inspect", "--format", "{{.Id}}", "front");
    t.true(readFileSync(full.replace("root/socket", "mountinfo"), "utf8").includes(`/containers/${fullId}/hosts`));
    t.is(await socketIn("front"), full, "a container_name is found as well");
    t.is(JSON.parse(ask(reader, "/containers/front/json")).Name, "/front");
    await withPlantedContainer((id) =>
      t.deepEqual(ask(reader, `/containers/${id}/json`).match(/planted-\w+/g), ["planted-variable"]),
    );
    const checkAccess = async () => {
      for (const path of [full, reader, plain]) {
        await until(`${path} answers`, () => ask(path, "/services").includes('"Name":"reader"'), { intervalMs: 100 });
      }
      for (const path of [full, reader])
        t.like(statSync(path), { uid: 0, gid: 4242, mode: statSync(engineSocket).mode });
      t.regex(ask(full, "/swarm"), /SWMTKN/);
      t.regex(ask(reader, "/swarm"), /this socket is read-only/);
      t.notRegex(ask(reader, "/info"), /SWMTKN/);
      t.throws(() => chownSync(reader, 1, 1), { code: "EROFS" });
    };
    await checkAccess();
    await cluster.stopDaemon("host1");
    t.true(statSync(socket).isSocket(), "a container that starts now can mount it");
    await cluster.startDaemon("host1");
    await checkAccess();
    docker("rm", "--force", "plain");
    docker("service", "rm", "full", "reader");
  },
);
