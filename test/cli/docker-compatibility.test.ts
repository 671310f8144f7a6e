/** Tests command lines of docker users: each works, or the error names the command to type. */

import anyTest, { type TestFn } from "ava";
import { NodeRole } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { translateDockerArguments } from "../../src/cli/docker-compatibility.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { randomName } from "../../src/operations/services/random-name.js";
import { HOST1, HOST2, processService, SHOP, taskOf } from "./fixtures.js";
import { Peer } from "./peer.js";
import { tsctl } from "./run.js";

const test = anyTest as TestFn<{ peer: Peer }>;

test.beforeEach(async (t) => {
  const peer = await Peer.start();
  peer.nodes = [HOST1, HOST2];
  peer.networks = [SHOP];
  peer.services = [processService("web"), processService("api")];
  peer.tasks = () => [taskOf(peer.services[0]!, 1)];
  t.context = { peer };
});
test.afterEach.always((t) => t.context.peer?.stop());

const WORKS: readonly (readonly [string, RegExp])[] = [
  ["service ls --format {{.Name}}", /^api\nweb\n$/],
  ["service ls --format {{.Name}} --filter name=we", /^web\n$/],
  ["service ls --filter mode=global -q", /^$/],
  ["node ls --format {{.Hostname}}:{{.Availability}} -f role=manager", /^host1:Active\n$/],
  ["node ls -q --filter node.label=nope", /^$/],
  ["network ls --format {{.Driver}}/{{.Scope}} -f driver=overlay", /^overlay\/swarm\n$/],
  ["network ls -q -f label=nope", /^$/],
  ["task ls --format {{.Name}} --filter name=web.1", /^web\.1\n$/],
  ["service inspect web --format {{.Spec.Name}}/{{.Spec.Mode.Replicated.Replicas}}", /^web\/\d\n$/],
  ["service inspect web --format {{.UpdateStatus.State}}/{{.Spec.TaskTemplate.Runtime}}", /^\/process\n$/],
  ["service inspect web --format {{.Spec.TaskTemplate.Placement|json}}", /^{"Constraints":\[],"MaxReplicas":0}\n$/],
  ["service inspect --pretty web", /^ID: /],
  ["node inspect host1 --format {{.Description.Hostname}}", /^host1\n$/],
  ["network inspect shop --format {{.Name}}", /^shop\n$/],
  ["network create -d overlay other", /./],
  ["--format {{.Name}} service ls", /^api\nweb\n$/],
];

for (const [line, output] of WORKS) {
  test(`tsctl ${line}`, async (t) => {
    const { status, stdout, stderr } = await tsctl(t.context.peer, ...line.split(" "));
    t.deepEqual([status, stderr], [0, ""]);
    t.regex(stdout, output);
  });
}

const ANSWERED: readonly (readonly [string, RegExp])[] = [
  ["ps", /no Compose project here; .*-p NAME; outside a project, use "tsctl task ls"/],
  ["logs -f web", /no Compose project here; .*"tsctl service logs SERVICE"/],
  ["restart web", /no Compose project here; .*"tsctl service restart SERVICE"/],
  ["kill web", /"tsctl stop SERVICE"/],
  ["stack deploy", /^tsctl: --compose-file: a Compose file is required, as in -c compose.yaml$/m],
  ["swarm", /"tsctl init"/],
  ["compose top", /leave out the word "compose", .* that tsctl has are up, down, ps/],
  ["compose up -d", /there is no compose.yaml/],
  ["run nginx", /"tsctl service create --name NAME --image IMAGE/],
  ["service update web --env A=1", /^tsctl: --env: use --env-add/],
  ["service update web --mount type=tmpfs,target=/x", /^tsctl: --mount: use --mount-add/],
  ["service update web --label a=b", /^tsctl: --label: use --label-add/],
  ["service update web -p 80", /^tsctl: -p: use --publish-add/],
  ["service scale web 3", /use web=3\n$/],
  [
    "service ls --format {{.Nope}}",
    /^tsctl: --format: unknown field \.Nope: the available fields are \.ID, .*\.Replicas/,
  ],
  ["service ls --format {{.Name", /^tsctl: --format: .*unclosed/],
  ["service rm web --format {{.Name}}", /^tsctl: --format: this command supports only table and json/],
  [
    "service ls --filter colour=red",
    /^tsctl: --filter: "colour=red" is not a valid filter; write id=, name=, mode=, runtime= or label=/,
  ],
  ["node ls --filter role=king", /^tsctl: --filter: "king" is not a valid value for role; use manager or worker\n$/],
  ["service logs web --until 1m --follow", /^tsctl: --until cannot be combined with --follow\n$/],
  [
    "service create sleep 1 --name x",
    /^tsctl: --name: the flags of a service must come before the command that the service runs\n$/,
  ],
];

for (const [line, answer] of ANSWERED) {
  test(`tsctl ${line}: the answer is what to type`, async (t) => {
    const { status, stdout, stderr } = await tsctl(t.context.peer, ...line.split(" "));
    t.deepEqual([status, stdout], [2, ""]);
    t.regex(oneLine(stderr), answer);
    t.is(oneLine(stderr).trimEnd().split("\n").length, 1);
    t.deepEqual(t.context.peer.requests("updateService"), []);
  });
}

test("the commands of docker swarm are tsctl's own", (t) => {
  t.deepEqual(translateDockerArguments(["swarm", "init", "--autolock"]), ["init", "--autolock"]);
  t.deepEqual(translateDockerArguments(["-s", "swarm", "swarm", "join-token", "worker"]), [
    "-s",
    "swarm",
    "join-token",
    "worker",
  ]);
  t.deepEqual(translateDockerArguments(["--context", "prod", "swarm", "init"]), ["--context", "prod", "init"]);
  t.deepEqual(translateDockerArguments(["--version"]), ["version"]);
  t.deepEqual(translateDockerArguments(["help", "service", "create"]), ["service", "create", "--help"]);
  for (const args of [["swarm"], ["help"], ["swarm", "ls"], ["service", "inspect", "swarm"]])
    t.is(translateDockerArguments(args), args);
});

test("Compose's flags go behind the command, and keep their meaning", (t) => {
  for (const [typed, meant] of [
    ["compose -f a.yaml -p shop logs -f web", "logs --file a.yaml -p shop -f web"],
    ["-n -fa.yaml logs -n 5", "logs --no-resolve --file=a.yaml -n 5"],
    ["--timeout 1m stop --timeout 30 web", "stop --timeout 1m --stop-timeout 30 web"],
    ["restart --timeout=30 --timeout 30s", "restart --stop-timeout=30 --timeout 30s"],
  ])
    t.is(translateDockerArguments(typed!.split(" ")).join(" "), meant!);
});

test("a table by a template has titles, and columns where tabs stand", async (t) => {
  const format = "table {{.Hostname}}\\t{{.ManagerStatus}}\\t{{.TLSStatus}}";
  const { stdout } = await tsctl(t.context.peer, "node", "ls", "--format", format);
  const [titles = "", ...rows] = stdout.trimEnd().split("\n");
  t.regex(titles, /^HOSTNAME {3}MANAGER STATUS {3}TLS STATUS$/);
  t.is(rows.length, 2);
  t.true(rows.every((row) => /^host\d {6}/.test(row)));
});

test("a service without a name gets one", async (t) => {
  const { peer } = t.context;
  t.is((await tsctl(peer, "service", "create", "-d", "--", "true")).status, 0);
  const [{ spec } = {}] = peer.requests("createService") as { spec?: { annotations: { name: string } } }[];
  t.regex(spec?.annotations.name ?? "", /^[a-z]+_[a-z]+$/);
  for (let n = 0; n < 200; n++) t.regex(randomName(), /^[a-z]+_[a-z]+$/);
  t.is(HOST1.role, NodeRole.MANAGER);
});
