/** Tests the images of Compose projects with real engines and registries: logins, pull policies, `pull` and `build`. */

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { REGISTRY_USER, Registry } from "../../scripts/fabric/registry.js";
import { runCommandLine } from "../../src/cli/command-line.js";
import { processTerminal } from "../../src/cli/terminal.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { ImageUser, QUICK_DEPLOY } from "./image-user.js";
import { release, useRegistryCluster } from "./registry-bed.js";

const bed = useRegistryCluster(test, "pi", {
  hosts: ["host1", "host2"],
  clients: ["public"],
  registry: { password: "first secret" },
});

let open: Registry;
test.after.always(() => open?.remove());

/** A user who is logged in to both registries, and whose Docker is that of the node. */
async function start(t: ExecutionContext, name: string) {
  t.timeout(900_000);
  const { cluster, registry } = bed();
  open ??= await Registry.start(cluster.host("public"), join(cluster.directory, "public"));
  const auth = { auth: btoa(`${REGISTRY_USER}:first secret`) };
  const auths = { [registry.address]: auth, [open.address]: auth };
  writeFileSync(join(cluster.directory, "config.json"), JSON.stringify({ auths }));
  const folder = join(cluster.directory, name);
  mkdirSync(folder);
  const file = join(folder, "compose.yaml");
  /** Checks the exit status. @param answer what is typed; without it there is no terminal @returns both outputs */
  const run = async (words: string, expected = 0, answer?: string): Promise<string> => {
    const texts: string[] = [];
    const write = (text: string): void => void texts.push(text);
    async function* bytes(): AsyncGenerator<Buffer> {
      yield Buffer.from(`${answer}\n`);
    }
    const input = { isTerminal: answer !== undefined, bytes, raw: () => () => {} };
    const env = cluster.engines.clientEnvironment("host1");
    const args = ["-s", cluster.socket, "-p", name, "-f", file, ...words.replace(/^up/, "up --verify 0s").split(" ")];
    const status = await runCommandLine(args, { ...processTerminal(), env, write, writeError: write, input });
    t.log(`$ tsctl ${words}\n${texts.join("")}`);
    t.is(status, expected, words);
    return texts.join("");
  };
  const write = (services: Readonly<Record<string, object>>) => {
    const quick = Object.entries(services).map(([key, one]) => [
      key,
      { deploy: { ...QUICK_DEPLOY, placement: { constraints: ["node.hostname==host1"] } }, ...one },
    ]);
    writeFileSync(file, JSON.stringify({ services: Object.fromEntries(quick) }));
  };
  return { cluster, registry, folder, run, write, user: new ImageUser(t, bed()) };
}

test.serial("a login is sent only when the nodes need it, and the user agrees", async (t) => {
  const { cluster, registry, run, write, user } = await start(t, "login");
  await registry.push("app:1", release("v1"));
  await open.push("app:1", release("v7"));
  const other = { image: open.image("app:1") };
  write({ web: { image: registry.image("app:1") }, other });
  t.regex(
    oneLine(await run("up", 1)),
    /^tsctl: nothing was changed: host1 cannot pull \S+ without a login; add --with-registry-auth/,
  );
  t.regex(await run("up", 1, "n"), /Send your login for \S+ to the cluster\? \[y\/N\] tsctl: nothing was changed/);
  t.notRegex(cluster.control(["network", "ls"]) + cluster.control(["service", "ls"]), /login_/);
  t.is((await run("up", 0, "y")).match(/Send your login/g)?.length, 1);
  await user.expect("login_web", "v1");
  t.regex(await run("up"), /nothing to change/);

  await registry.push("app:2", release("v2"));
  write({ web: { image: registry.image("app:2") }, other });
  await run("up");
  await user.expect("login_web", "v2");

  await registry.push("app:3", release("v3"));
  write({ web: { image: registry.image("app:3") }, other });
  registry.setPassword("second secret");
  bed().logIn("second secret");
  t.regex(oneLine(await run("up", 1)), /add --with-registry-auth/, "the stored login has expired");
  await run("up --with-registry-auth");
  await user.expect("login_web", "v3");
  registry.setPassword("first secret");
});

test.serial("a service that was rejected is asked about, and pull renews a copy", async (t) => {
  const { registry, run, write, user } = await start(t, "again");
  await registry.push("late:1", release("v1"));
  write({ web: { image: registry.image("late:1") } });
  const logins = readFileSync(join(bed().cluster.directory, "config.json"));
  writeFileSync(join(bed().cluster.directory, "config.json"), "{}");
  t.regex(await run("up", 1), /was rejected/);
  writeFileSync(join(bed().cluster.directory, "config.json"), logins);
  t.regex(oneLine(await run("up", 1)), /^tsctl: nothing was changed: .* add --with-registry-auth/);
  await run("up --keep-images");
  const tasks = await user.expect("again_web", "v1");
  await registry.push("late:1", release("v2"));
  await run("pull");
  t.deepEqual(await user.expect("again_web", "v1"), tasks);
  await run("up");
  await user.expect("again_web", "v2");
  t.regex(await run("up"), /nothing to change/);
});

test.serial("pull replaces no task, and up then deploys what was pulled, or what its policy asks for", async (t) => {
  const { cluster, run, write, user } = await start(t, "pulls");
  const image = open.image("moving:1");
  await open.push("moving:1", release("v1"));
  const services = { web: { image }, eager: { image, pull_policy: "always" } };
  write(services);
  t.regex(await run("up --pull never", 1), /--pull never cannot work, because \S+ is missing on host1/);
  await run("pull -q");
  await run("up --pull never");
  const tasks = await user.expect("pulls_web", "v1");
  t.regex(await run("up --strict"), /nothing to change/);

  await open.push("moving:1", release("v2"));
  t.regex(await run("up --pull missing"), /nothing to change/);
  await run("up");
  await user.expect("pulls_eager", "v2");
  t.deepEqual(await user.expect("pulls_web", "v1"), tasks);

  const digest = await open.push("moving:1", release("v3"));
  t.regex(await run("pull web"), /"tsctl up" deploys the new images of eager, web\n/);
  t.true(open.requests().some((one) => one === `GET /v2/moving/manifests/${digest} 200`));
  t.deepEqual(await user.expect("pulls_web", "v1"), tasks);
  await open.stop();
  t.regex(await run("up -d"), /warning: service eager: cannot look up/);
  await user.expect("pulls_web", "v3");
  await user.expect("pulls_eager", "v3");
  t.regex(await run("pull", 1), /2 pulls have failed/);
  await run("pull --ignore-pull-failures");
  t.regex(await run("up --pull always", 1), /nothing was changed/);
  await open.serve();

  await open.push("moving:1", release("v4"));
  write({ ...services, web: { image, pull_policy: "every_1s" } });
  await cluster.until("the period is over", async () => /pulls_web/.test(await run("up --strict web")));
  await user.expect("pulls_web", "v4");
  await open.push("moving:1", release("v5"));
  write(services);
  await run("up --pull always web");
  await user.expect("pulls_web", "v5");
});

test.serial("builds are deployed under Compose's names, and build leaves the deployment to up", async (t) => {
  const { cluster, folder, run, write, user } = await start(t, "shop");
  await cluster.engines.load(makeImage({ ...release("v0"), tags: ["base:1"] }));
  const pushed = open.image("built:1");
  writeFileSync(join(folder, "Dockerfile"), "FROM shop-base\nARG VERSION=v1\nRUN echo $VERSION >/www/index.html\n");
  writeFileSync(join(folder, "Base"), "FROM base:1\nLABEL base=1\n");
  const services = {
    web: { build: "." },
    worker: { image: "shop-web" },
    base: { build: { dockerfile: "Base" }, deploy: { replicas: 0 } },
  };
  write({ ...services, named: { build: ".", image: pushed }, same: { image: pushed } });
  t.regex(await run("up --dry-run --strict"), /create service shop_worker\n.*would build web, base, named/s);
  write(services);
  t.regex(await run("up --no-build", 1), /no image for web, worker, base yet/);
  await run("up");
  const tasks = await user.expect("shop_worker", "v1");

  await run("build --no-cache --build-arg VERSION=v2 --progress plain web");
  t.deepEqual(await user.expect("shop_worker", "v1"), tasks);
  await run("up --no-build");
  await user.expect("shop_web", "v2");
  await user.expect("shop_worker", "v2");
  t.regex(await run("up --no-build"), /nothing to change/);

  write({ ...services, named: { build: ".", image: pushed } });
  t.regex(oneLine(await run("pull", 1)), /service named: cannot look up .*--ignore-buildable/);
  await run("pull --ignore-buildable");
  await run("build -q --push named");
  await run("up --no-build named");
  await user.expect("shop_named", "v1");
  await run("pull named");
  await open.push("built:1", release("v6"));
  t.regex(await run("pull named"), /"tsctl up" would build named, and not use the pulled image/);
  await run("up --no-build named");
  await user.expect("shop_named", "v6");
});

test.serial(
  "a service with image and build is pulled by its policy or without a Dockerfile, or else built",
  async (t) => {
    const { cluster, folder, run, write, user } = await start(t, "both");
    await cluster.engines.load(makeImage({ ...release("v0"), tags: ["base:1"] }));
    writeFileSync(join(folder, "Dockerfile"), "FROM base:1\nRUN echo v1 >/www/index.html\n");
    await open.push("vendor:1", release("v2"));
    const web = { build: ".", image: open.image("own:1"), pull_policy: "always" };
    write({ web, vendor: { build: "./source", image: open.image("vendor:1") } });
    const plan = await run("up --dry-run --strict");
    t.regex(plan, /web: \S+ is built, since it cannot be pulled.*would build web,/s);
    t.regex(plan, /vendor: \S+ is pulled, since its Dockerfile does not exist\n/);
    await run("up");
    await user.expect("both_web", "v1");
    await user.expect("both_vendor", "v2");

    await open.push("own:1", release("v3"));
    t.regex(await run("up"), /web: \S+ is pulled, since its pull_policy says to pull/);
    await user.expect("both_web", "v3");
    await open.stop();
    t.regex(await run("up"), /service keeps its image.*nothing to change/s);
    await open.serve();
    await run("up --build --strict web");
    await user.expect("both_web", "v1");
    await run("up --images-only");
    await user.expect("both_web", "v3");
    await open.push("vendor:1", release("v4"));
    t.regex(await run("pull vendor"), /"tsctl up" deploys the new images of vendor\n$/);
    await run("up");
    await user.expect("both_vendor", "v4");
    t.regex(await run("up --strict"), /nothing to change/);
  },
);

test.serial("a takeover asks for the login that other nodes will need", async (t) => {
  const { cluster, registry, run, write, user } = await start(t, "taken");
  await registry.push("old:1", release("v8"));
  const image = registry.image("old:1");
  const docker = (words: string) =>
    cluster.run("host1", [
      "docker",
      "--config",
      cluster.directory,
      "-H",
      `unix://${cluster.engines.of("host1").socket}`,
      ...words.split(" "),
    ]);
  const labels = ["project=taken", "service=web", "oneoff=False", "container-number=1", "config-hash=1"];
  docker(`run -d --name taken-web-1 ${labels.map((one) => `-l com.docker.compose.${one}`).join(" ")} ${image}`);
  write({ web: { image, deploy: QUICK_DEPLOY } });
  t.regex(oneLine(await run("up --take-over --pull always", 1)), /leave out --pull/);
  t.regex(oneLine(await run("up --take-over", 1)), /host2 cannot pull .* add --with-registry-auth/);
  t.is(docker("inspect -f {{.State.Running}} taken-web-1").trim(), "true");
  await run("up --take-over", 0, "y");
  await user.expect("taken_web", "v8");
  cluster.control([
    "service",
    "update",
    "-d",
    "--constraint-rm",
    `node.id==${cluster.nodeId("host1")}`,
    "--constraint-add",
    "node.hostname==host2",
    "taken_web",
  ]);
  await cluster.until("host2 runs it", () => /host2.*running/i.test(cluster.control(["service", "ps", "taken_web"])));
});
