/** Tests stacks on a real cluster through tsctl. Their services run processes, which need no engine. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { execute, type Outcome, start } from "../../cli/run.js";
import { withCluster } from "../../cluster/with-cluster.js";

const FILE = `
x-quick: &quick
  x-tswarm-process: true
  stop_grace_period: 1s
services:
  db:
    <<: *quick
    command: [sleep, "1000"]
    networks: [back]
  migrate:
    <<: *quick
    command: ["true"]
    networks: [back]
    depends_on: [db]
  web:
    <<: *quick
    command: [sh, -c, "cat /run/secrets/key; exec sleep 1000"]
    environment: { LEVEL: "\${LEVEL:-info}" }
    depends_on: { migrate: { condition: service_completed_successfully } }
    networks: [back]
    secrets: [key]
networks: { back: {} }
secrets: { key: { file: key.txt } }
`;

/** Runs `tsctl stack` against the cluster. */
function stack(
  cluster: Cluster,
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<Outcome> {
  return execute(["-s", cluster.socket, "stack", ...args], env);
}

async function taskIds(cluster: Cluster): Promise<readonly string[]> {
  const { stdout } = await stack(cluster, ["ps", "-q", "-f", "desired-state=running", "shop"]);
  return stdout.trim().split("\n").sort();
}

function succeed(t: ExecutionContext, { status, stdout, stderr }: Outcome): readonly string[] {
  t.is(status, 0, stderr);
  return stdout.trim().split("\n");
}

test("a stack is deployed, compared, updated, rolled back after a failure, and removed", async (t) => {
  const setting = { hosts: ["host1"], daemonArguments: ["--engine-socket", "off"] };
  await withCluster(t, "st", setting, async (cluster) => {
    writeFileSync(join(cluster.directory, "compose.yaml"), FILE);
    writeFileSync(join(cluster.directory, "key.txt"), "first");
    const file = ["-c", join(cluster.directory, "compose.yaml")];
    const deploy = ["deploy", "--verify", "0s", ...file];

    // The stack is deployed in the order of depends_on.
    t.deepEqual(succeed(t, await stack(cluster, [...deploy, "shop"])), [
      "network shop_back created",
      "secret shop_key created",
      "service shop_db created",
      "service shop_migrate created",
      "service shop_web created",
    ]);
    t.regex((await stack(cluster, ["ls"])).stdout, /^shop +3 +1 +1 +0$/m);
    const written = () => cluster.control(["service", "logs", "--raw", "shop_web"]);
    await cluster.until("the task has written", () => written().includes("first"));

    // A deployment without changes restarts nothing.
    const before = await taskIds(cluster);
    t.regex((await stack(cluster, [...deploy, "shop"])).stderr, /nothing to change/);
    t.is((await stack(cluster, ["diff", "--exit-code", ...file, "shop"])).status, 0);
    t.deepEqual(await taskIds(cluster), before);

    // Changes are shown first and then applied; the task finds the new secret in the same file.
    writeFileSync(join(cluster.directory, "key.txt"), "second");
    const env = { LEVEL: "debug" };
    const difference = await stack(cluster, ["diff", "--exit-code", ...file, "shop"], env);
    t.is(difference.status, 3);
    t.is(
      difference.stdout,
      [
        "create secret shop_key.2: the content of shop_key has changed",
        "update service shop_web: its tasks are replaced",
        "  env LEVEL: changed",
        "  secret key: shop_key → shop_key.2",
        "",
      ].join("\n"),
    );
    t.deepEqual(succeed(t, await stack(cluster, [...deploy, "shop"], env)), [
      "secret shop_key.2 created",
      "service shop_web updated",
    ]);
    await cluster.until("the new task has written", () => written().includes("second"));
    t.is(written(), "first\nsecond\n");

    // A failure names the service, the task and its last output, and the whole stack is rolled back.
    const broken = `
services:
  api:
    x-tswarm-process: true
    command: [sh, -c, "echo no database; exit 3"]
    deploy: { restart_policy: { condition: none } }
  db: { environment: { SIZE: large } }
`;
    writeFileSync(join(cluster.directory, "broken.yaml"), broken);
    // The task runs for a moment, and must not look stable when its end is reported late.
    const failed = await stack(
      cluster,
      [
        "deploy",
        "--verify",
        "1m",
        ...file,
        "-c",
        join(cluster.directory, "broken.yaml"),
        "--rollback-on-failure",
        "shop",
      ],
      env,
    );
    t.is(failed.status, 1);
    t.regex(failed.stderr, /^ {2}The log of shop_api.1 on host1 says:\n {4}no database$/m);
    t.regex(failed.stderr, /^tsctl: release \d+ of shop failed, and was rolled back\n(?:.*\n)?.*shop_api.*exit \(3\)/m);
    t.regex((await stack(cluster, ["diff", ...file, "shop"], env)).stderr, /nothing to change/);

    // Of two concurrent deployments the second wins, and the first reports that.
    const first = start(["-s", cluster.socket, "stack", "deploy", "--verify", "10m", ...file, "shop"], {
      LEVEL: "one",
    });
    await first.untilOutput(async () => {}, /service shop_web updated/);
    succeed(t, await stack(cluster, [...deploy, "shop"], { LEVEL: "two" }));
    const told = await first.outcome;
    t.is(told.status, 1);
    t.regex(told.stderr, /a newer deployment by \w+ on host1 has superseded this one/);

    // Removing the stack removes all its objects, and it can be deployed again at once.
    t.is((await stack(cluster, ["rm", "--detach", "shop"])).status, 0);
    succeed(t, await stack(cluster, [...deploy, "shop"]));
    t.is((await stack(cluster, ["rm", "shop"])).status, 0);
    t.is((await stack(cluster, ["ls", "-q"])).stdout, "");
    t.is(
      (await stack(cluster, ["rm", "shop"])).stderr,
      "tsctl: no such stack: shop\n  To list the stacks:  tsctl stack ls\n",
    );
  });
});
