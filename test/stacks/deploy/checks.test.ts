/** Tests what `tsctl stack` refuses or says before it changes anything, against a real manager. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { SecretSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { containerOf } from "../../../src/model/workload.js";
import { readLiveObjects } from "../../../src/rollout/plan/live-stack.js";
import { STACK_LABEL, type Stack } from "../../../src/rollout/stack.js";
import { execute, type Outcome } from "../../cli/run.js";
import { TestCluster } from "../../manager/test-cluster.js";
import { temporaryDirectory } from "../../temporary-directory.js";

function fileWith(t: ExecutionContext, text: string): string {
  const folder = temporaryDirectory(t);
  writeFileSync(join(folder, "compose.yaml"), text);
  return join(folder, "compose.yaml");
}

type RunStack = (command: "deploy" | "diff", text: string, ...flags: readonly string[]) => Promise<Outcome>;

async function start(t: ExecutionContext): Promise<{ readonly cluster: TestCluster; readonly stack: RunStack }> {
  const cluster = await TestCluster.start(t, 0);
  const stack: RunStack = (command, text, ...flags) => {
    const own = ["--resolve-image", "never", ...(command === "deploy" ? ["--detach"] : []), "-c", fileWith(t, text)];
    return execute(["-s", cluster.socket, "stack", command, ...own, ...flags, "shop"]);
  };
  return { cluster, stack };
}

function names(cluster: TestCluster): readonly string[] {
  return cluster.manager.store
    .view((read) => (["service", "network", "config"] as const).flatMap((kind) => [...read.all(kind)]))
    .map(({ spec }) => spec?.annotations?.name ?? "")
    .filter((name) => name.startsWith("shop_"));
}

test("all refusals of the manager come before the first change, each with its object", async (t) => {
  const { cluster, stack } = await start(t);
  const file = `
services:
  good: { image: a, configs: [site], networks: [back] }
  sysctl: { image: a, sysctls: { vm.max_map_count: 1 } }
  port: { image: a, ports: ["2377:80"] }
  template: { image: a, configs: [page] }
networks: { back: { driver: bridge } }
configs: { site: { content: a }, page: { content: '{{ secret "key" }}', template_driver: golang } }`;
  for (const command of ["diff", "deploy"] as const) {
    const { status, stderr } = await stack(command, file);
    t.is(status, 1);
    t.regex(stderr, /^tsctl: network shop_back: network driver "bridge" is not available/);
    t.regex(
      oneLine(stderr),
      /\ntsctl: service shop_sysctl: .*"vm.max_map_count".*\ntsctl: service shop_port: port 2377\/tcp is used/,
    );
    t.regex(
      stderr,
      /\ntsctl: service shop_template: invalid template shop_page, line 1: the service has no secret .*key/,
    );
    const outcome = command === "diff" ? "a deployment would be refused" : "nothing was changed";
    t.regex(stderr, new RegExp(`\ntsctl: ${outcome}, because of the obstacles above\n$`));
    t.notRegex(stderr, /shop_good/);
  }
  t.deepEqual(names(cluster), []);
});

test("a port is taken only after another service has given it up", async (t) => {
  const { stack } = await start(t);
  const free = "{ image: a }";
  const taking = "{ image: a, ports: ['80:80'] }";
  t.is((await stack("deploy", `services: { old: ${taking} }`)).status, 0);
  const early = await stack("deploy", `services: { new: ${taking}, old: { image: a, depends_on: [new] } }`);
  t.regex(
    oneLine(early.stderr),
    /nothing was changed: service shop_new: port '80' is already in use by service 'shop_old'/,
  );
  t.is((await stack("diff", `services: { old: ${free}, new: ${taking} }`)).status, 0);
  t.is(
    (await stack("deploy", `services: { new: ${taking}, old: ${free} }`)).status,
    0,
    "the order in the file does not matter",
  );
});

test("an existing stack gains a privilege only with the flag", async (t) => {
  const { cluster, stack } = await start(t);
  const web = () => containerOf(cluster.manager.store.view((read) => read.all("service"))[0]?.spec?.task)!;
  const file = (keys: string) => `services: { web: { image: a, ${keys} } }`;
  t.is((await stack("deploy", file("devices: [/dev/fuse]"))).status, 0, "a new stack needs none");

  const restricted = "devices: [/dev/fuse], security_opt: [no-new-privileges]";
  const quiet = await stack("deploy", file(restricted));
  t.regex(
    quiet.stderr,
    /warning: the deployment turns on no-new-privileges for service shop_web, so setuid .*\n.* from security_opt\.\n/,
  );
  t.true(web().privileges?.noNewPrivileges);

  const loose = file("privileged: true, gpus: all, devices: [/dev/fuse, /dev/kvm], security_opt: [seccomp=unconfined]");
  const gains =
    "service shop_web gains privileged: true, devices: /dev/kvm, gpus: all, security_opt: seccomp=unconfined";
  const difference = await stack("diff", loose);
  t.true(difference.stdout.endsWith(`the deployment changes what containers may do: ${gains}\n`), difference.stdout);
  t.regex(difference.stderr, /only with --allow-privileges/);
  t.deepEqual(JSON.parse((await stack("diff", loose, "--format", "json")).stdout).newRights[0], {
    service: "shop_web",
    key: "privileged",
    value: "true",
    isPrivilege: true,
  });
  const refused = await stack("deploy", loose);
  t.is(refused.status, 1);
  t.true(
    oneLine(refused.stderr).startsWith(
      `tsctl: nothing was changed: ${gains}; to grant these privileges, add --allow-privileges`,
    ),
  );
  t.is(web().labels["com.tswarm.privileged"], undefined);
  const added = await stack("deploy", `services: { web: { image: a }, more: { image: a, privileged: true } }`);
  t.regex(oneLine(added.stderr), /nothing was changed: service shop_more gains privileged/);

  t.true((await stack("deploy", loose, "--allow-privileges")).stderr.includes(gains));
  t.is(web().labels["com.tswarm.privileged"], "true");
  t.regex((await stack("deploy", loose)).stderr, /^nothing to change/);
});

test("secrets are compared without a write", async (t) => {
  const { cluster } = await start(t);
  const annotations = { name: "shop_key", labels: { [STACK_LABEL]: "shop" } };
  const specOf = (data: string) => SecretSpec.fromPartial({ annotations, data: Buffer.from(data) });
  const { secret } = await cluster.call(ControlService.createSecret, { spec: specOf("one") });
  const connection = cluster.connect(t);
  for (const data of ["one", "two", "one more"]) {
    const stack = { name: "shop", secrets: [specOf(data)] } as unknown as Stack;
    const live = await readLiveObjects(connection, stack);
    t.is(live.currentSecrets.has(secret!.id), data === "one", data);
    t.deepEqual(live.secrets, [secret]);
  }
});

test("stack config warns of variables that are not set, wherever they stand", async (t) => {
  const file = fileWith(t, "x-note: $NOTE\nservices: { web: { image: a, environment: [A=$A] } }");
  const { status, stdout, stderr } = await execute(["stack", "config", "-c", file]);
  t.is(status, 0);
  t.is(stderr, "tsctl: warning: these variables are not set and default to an empty string: A, NOTE\n");
  t.regex(stdout, /- A=$/m);
});

test("a file that is too large is refused before it is parsed", async (t) => {
  const large = fileWith(t, "[".repeat(5_000_000));
  const endless = fileWith(t, "services: { web: { image: a, env_file: /dev/zero } }");
  for (const file of [large, endless]) {
    const { status, stderr } = await execute(["stack", "config", "-c", file]);
    t.is(status, 2);
    t.regex(stderr, /^tsctl: .*cannot read \S+: it is larger than 2 MiB, the limit for the files of a stack\n/);
  }
  const dense = await execute(["stack", "config", "-c", fileWith(t, `a: [${"[[]],".repeat(50_000)}]`)]);
  t.regex(dense.stderr, /has more than 500000 YAML tokens/);
});
