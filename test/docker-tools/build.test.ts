/** Tests that current clients build images and run Compose projects through tswarm's socket, with their default settings. Needs root. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { dockerToolsEnvironment } from "../../scripts/fabric/docker-tools.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";

let cluster: Cluster;

test.before(async (t) => {
  t.timeout(120_000);
  cluster = await Cluster.start({ tag: `tb${process.pid % 10_000}`, hosts: ["host1"], engines: {} });
  await cluster.engines.load(makeImage({ tags: ["base:1"] }));
});

test.after.always(() => cluster?.remove());

function userOf(t: ExecutionContext): DockerCliUser {
  t.timeout(180_000);
  const socket = localSockets(cluster.socket).docker;
  return new DockerCliUser(t, dockerToolsEnvironment(socket, join(cluster.directory, "home")));
}

function folderWith(name: string, files: Readonly<Record<string, string | Buffer>>): string {
  const folder = join(cluster.directory, name);
  mkdirSync(folder);
  for (const [file, content] of Object.entries(files)) writeFileSync(join(folder, file), content);
  return folder;
}

test.serial("docker build sends a context and a secret, and the image runs", async (t) => {
  const user = userOf(t);
  const folder = folderWith("plain", {
    Dockerfile: "FROM base:1\nCOPY large /\nRUN --mount=type=secret,id=word wc -c /large /run/secrets/word >/sizes\n",
    large: Buffer.alloc(20_000_000, "context"),
    word: "hush",
  });
  await user.docker(`build --tag made:1 --secret id=word,src=${folder}/word ${folder}`);
  t.regex(await user.docker("run --rm made:1 cat /sizes"), /20000000 \/large\n +4 \/run\/secrets\/word/);
});

test.serial("buildx takes a second context, exports files, and reports a step that fails", async (t) => {
  const user = userOf(t);
  const other = folderWith("other", { note: "from the other context" });
  const folder = folderWith("export", { Dockerfile: "FROM scratch\nCOPY --from=other note /\n" });
  await user.docker(`buildx build --build-context other=${other} --output ${folder}/out ${folder}`);
  t.is(readFileSync(join(folder, "out/note"), "utf8"), "from the other context");
  await user.fails("buildx build -", /exit code: 7/, { input: "FROM base:1\nRUN exit 7\n" });
  t.regex(await user.docker("buildx ls"), /default .* running/);
  t.regex(await user.docker("buildx prune --force"), /Total:/);
});

test.serial("compose builds a project, starts it, runs a command in it and removes it", async (t) => {
  const user = userOf(t);
  const folder = folderWith("project", {
    Dockerfile: "FROM base:1\nCOPY index.html /www/\n",
    "index.html": "built by compose",
    "compose.yml": `
services:
  web:
    build: .
    command: httpd -f -h /www
    stop_signal: SIGKILL
    healthcheck: { test: wget -qO- localhost, interval: 200ms }
`,
  });
  const compose = `compose --project-directory ${folder}`;
  await user.docker(`${compose} up --build --wait`);
  t.is(await user.docker(`${compose} exec -T web wget -qO- http://web`), "built by compose");
  await user.docker(`${compose} down`);
  t.is(await user.docker("ps --all --quiet"), "");
});
