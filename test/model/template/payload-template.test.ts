import test from "ava";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ConfigSpec, SecretSpec, ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  checkPayload,
  checkPayloadsOf,
  expandPayload,
  type PayloadSpecs,
} from "../../../src/model/template/payload-template.js";
import { TemplateError } from "../../../src/model/template/syntax.js";

const NODE = { id: "node1", hostname: "host1", architecture: "x86_64", os: "linux" };
const SECRETS: Readonly<Record<string, SecretSpec>> = {
  s1: SecretSpec.fromPartial({ annotations: { name: "db-password-2" }, data: Buffer.from("pässword{{.}}") }),
  s2: SecretSpec.fromPartial({ annotations: { name: "key" }, data: Buffer.from([0xff, 0]) }),
};
const site = (text: string, driver = "golang") =>
  ConfigSpec.fromPartial({ annotations: { name: "site" }, data: Buffer.from(text), templating: { name: driver } });

const runtime = {
  $case: "container" as const,
  value: {
    image: "nginx",
    env: ["LEVEL=debug=1", "PLAIN"],
    secrets: [
      { secretId: "s1", secretName: "db-password-2", target: { $case: "file" as const, value: { name: "password" } } },
      { secretId: "s2", secretName: "key", target: { $case: "file" as const, value: { name: "key" } } },
    ],
    configs: [
      { configId: "c1", configName: "site", target: { $case: "file" as const, value: { name: "/site.conf" } } },
    ],
  },
};
const annotations = { name: "web", labels: { tier: "front" } };
const TASK = Task.fromPartial({ id: "t1", slot: 2, serviceAnnotations: annotations, spec: { runtime } });
const SERVICE = ServiceSpec.fromPartial({ annotations, task: { runtime } });

const given = (config: ConfigSpec): PayloadSpecs => ({
  secret: (id) => SECRETS[id],
  config: (id) => (id === "c1" ? config : undefined),
});

for (const [text, expected] of [
  ["server {{.Service.Name}}.{{.Task.Slot}};\n", "server web.2;\n"],
  ['password={{secret "password"}}', "password=pässword{{.}}"],
  ['{{env "LEVEL"}}|{{env "PLAIN"}}|{{env "NONE"}}', "debug=1||"],
  ['{{config "/site.conf"}}', '{{config "/site.conf"}}'],
  ["\ufeffé", "\ufeffé"],
] as const) {
  test(`${JSON.stringify(text)} reaches a task as ${JSON.stringify(expected)}`, (t) => {
    const config = site(text);
    t.is(Buffer.from(expandPayload(config, TASK, NODE, given(config))).toString(), expected);
    t.notThrows(() => checkPayload(config));
    t.notThrows(() => checkPayloadsOf(SERVICE, given(config)));
  });
}

test("a payload without templating is unchanged, whether text or binary", (t) => {
  t.is(expandPayload(SECRETS.s2!, TASK, NODE, given(site(""))), SECRETS.s2!.data);
  t.notThrows(() => checkPayload(SECRETS.s1!));
});

for (const [config, reason, isAlways] of [
  [
    site("a\nb {{.Service.Nmae}}"),
    /^site, line 2: unknown field \.Service\.Nmae: the fields of \.Service are \.ID, \.Name, \.Labels$/,
    true,
  ],
  [site("{{if .Name}}"), /^site, line 1: /, true],
  [site("x", "jinja"), /^site: unknown template driver jinja: use golang$/, true],
  [
    site('{{secret "db-password-2"}}'),
    /^site, line 1: the service has no secret with the target "db-password-2" \(its targets: password, key\)$/,
    false,
  ],
  [site('{{config "x"}}'), /the service has no config with the target "x" \(its targets: \/site\.conf\)$/, false],
  [site('{{secret "key"}}'), /secret key is not valid UTF-8/, false],
  [site("{{.Service.Labels.none}}"), /\.Service\.Labels has no key none/, false],
] as const) {
  test(`${JSON.stringify(config.data.toString())} is refused: ${reason.source}`, (t) => {
    const expected = { instanceOf: TemplateError, message: reason };
    t.throws(() => expandPayload(config, TASK, NODE, given(config)), expected);
    t.throws(() => checkPayloadsOf(SERVICE, given(config)), expected);
    if (isAlways) t.throws(() => checkPayload(config), expected);
    else t.notThrows(() => checkPayload(config));
  });
}
