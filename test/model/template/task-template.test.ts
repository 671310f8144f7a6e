import test from "ava";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ContainerSpec, ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { ProcessSpec } from "../../../src/api/generated/tswarm/v1/process.js";
import { TemplateError } from "../../../src/model/template/syntax.js";
import { checkTemplates, expandTask } from "../../../src/model/template/task-template.js";
import { processRuntime, readWorkload } from "../../../src/model/workload.js";

const NODE = { id: "node1", hostname: "host1", architecture: "x86_64", os: "linux" };
const TASK = Task.fromPartial({
  id: "t1",
  serviceId: "s1",
  nodeId: "node1",
  slot: 3,
  serviceAnnotations: { name: "web", labels: { tier: "front", "com.example.zone": "a" } },
});

type Spec = Parameters<typeof ContainerSpec.fromPartial>[0];
const container = (spec: Spec) => ({ $case: "container" as const, value: ContainerSpec.fromPartial(spec) });

const KNOWN: readonly (readonly [string, string])[] = [
  ["{{.Service.ID}} {{ .Service.Name }}", "s1 web"],
  ["{{.Task.Name}}", "web.3.t1"],
  ["{{.Task.ID}}-{{.Task.Slot}}", "t1-3"],
  ["{{.Node.ID}}/{{.Node.Hostname}}", "node1/host1"],
  ["{{.Node.Platform.OS}}/{{.Node.Platform.Architecture}}", "linux/x86_64"],
  ['{{index .Service.Labels "tier"}}{{index .Service.Labels "none"}}', "front"],
  ["{{range $k, $v := .Service.Labels}}{{$k}}={{$v}},{{end}}", "com.example.zone=a,tier=front,"],
  ['{{if eq .Task.Slot "1"}}primary{{else}}replica{{end}}', "replica"],
  ['{{"{{.Data}}"}}', "{{.Data}}"],
  ["no braces", "no braces"],
];

for (const [text, expected] of KNOWN) {
  test(`${text} becomes ${expected}`, (t) => {
    const { spec } = expandTask(
      { ...TASK, spec: ServiceSpec.fromPartial({ task: { runtime: container({ hostname: text }) } }).task },
      NODE,
    );
    t.is(readWorkload(spec).settings.hostname, expected);
  });
}

test("a global task has its node's id for a slot", (t) => {
  const { spec } = Task.fromPartial({ spec: { runtime: container({ hostname: "{{.Task.Slot}}" }) } });
  const expanded = expandTask({ ...TASK, slot: 0, spec }, NODE);
  t.is(readWorkload(expanded.spec).settings.hostname, "node1");
});

test("environment, hostname and mounts are filled in, of processes and containers; names and commands are not", (t) => {
  const template = "{{.Task.Slot}}";
  const volume = (text: string) => ({
    type: 1,
    source: `data-${text}`,
    target: `/data/${text}`,
    volumeOptions: { labels: { slot: text }, driverConfig: { name: "nfs", options: { device: `:/${text}` } } },
  });
  const settings = (text: string) => ({ env: [`N=${text}`, "PLAIN"], hostname: `web-${text}`, mounts: [volume(text)] });
  const spec = { ...settings(template), dir: template };
  const runtimes = [
    container({ ...spec, command: [template] }),
    processRuntime(ProcessSpec.fromPartial({ ...spec, command: [template] })),
  ];
  for (const runtime of runtimes) {
    const before = Task.fromPartial({ spec: { runtime } });
    const workload = readWorkload(expandTask({ ...TASK, spec: before.spec }, NODE).spec);
    const { env, hostname, mounts, dir } = workload.settings;
    t.like({ env, hostname, mounts }, settings("3"));
    t.is(dir, template);
    t.deepEqual(workload.kind !== "other" && workload.spec.command, [template]);
  }
});

test("a task without templates is returned unchanged", (t) => {
  const task = Task.fromPartial({ ...TASK, spec: { runtime: container({ env: ["A=1"], hostname: "web" }) } });
  t.is(expandTask(task, NODE), task);
});

for (const [spec, message] of [
  [
    { env: ["A=1", "B={{.Task.Slots}}"] },
    "environment variable B: unknown field .Task.Slots: the fields of .Task are .ID, .Name, .Slot",
  ],
  [{ hostname: "{{.Nmae}}" }, "hostname: unknown field .Nmae: the available fields are .Service, .Node, .Task"],
  [{ hostname: '{{if eq .Task.Slot "2"}}{{.Nmae}}{{end}}' }, /^hostname: unknown field \.Nmae/],
  [{ hostname: "{{.Service.Labels.teir}}" }, /^hostname: \.Service\.Labels has no key teir/],
  [{ mounts: [{ target: "/data", source: "{{.Slot}}" }] }, /^source of mount \/data: unknown field \.Slot/],
  [{ env: ["A={{env 1}}"] }, /^environment variable A: function env not defined/],
] as const satisfies readonly (readonly [Spec, string | RegExp])[]) {
  test(`a service is not to have ${JSON.stringify(spec)}`, (t) => {
    const service = ServiceSpec.fromPartial({
      annotations: { name: "web", labels: { tier: "front" } },
      task: { runtime: container(spec) },
    });
    t.throws(() => checkTemplates(service), { instanceOf: TemplateError, message });
  });
}

test("a service's templates may slice ids and refer to its labels", (t) => {
  const texts = ["{{slice .Task.ID 0 12}}", "{{.Service.Labels.tier}}", "{{slice .Node.Hostname 0 3}}"];
  const service = ServiceSpec.fromPartial({
    annotations: { name: "web", labels: { tier: "front" } },
    task: { runtime: container({ env: texts.map((text, at) => `V${at}=${text}`) }) },
  });
  t.notThrows(() => checkTemplates(service));
});
