/** Tests `tsctl run` in a project's folder, with real engines on two hosts. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { start } from "../cli/run.js";
import { sharedCluster } from "../cluster/shared-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";

const withCluster = sharedCluster("ur", { hosts: ["host1", "host2"], engines: {}, timeoutMs: 300_000 });

const IMAGE = "127.0.0.1:1/run:1";
const FILE = `
name: shop
services:
  db:
    image: ${IMAGE}
    command: sh -c "mkdir /www; echo \${ROW:-row} >/www/index.html; exec httpd -f -h /www"
    stop_signal: SIGKILL
    healthcheck: { test: wget -qO- 127.0.0.1, interval: 1s, start_period: 60s }
    volumes: ["rows:/rows"]
  backup:
    image: ${IMAGE}
    command: sleep 1000000
    stop_signal: SIGKILL
    volumes: ["rows:/rows:ro", "state:/state:ro"]
  web:
    build: app
    command: sleep 1000000
    stop_signal: SIGKILL
    ports: ["8080:80"]
    depends_on: { db: { condition: service_healthy } }
    secrets: [token]
    volumes: ["state:/state", "./data:/data", "./app.conf:/app.conf:ro"]
  report:
    image: ${IMAGE}
    command: cat /state/setup
    profiles: [tools]
    volumes: ["state:/state:ro"]
secrets: { token: { file: token } }
volumes: { state: , rows: }
`;

test.serial("a README's first command runs before the service, which then finds what it has written", async (t) => {
  await withCluster(t, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: [IMAGE] }));
    const cwd = temporaryDirectory(t);
    mkdirSync(join(cwd, "app"));
    const write = (name: string, text: string) => writeFileSync(join(cwd, name), text);
    const build = (version: string) => write("app/Dockerfile", `FROM ${IMAGE}\nENV VERSION=${version}\nCMD ["true"]\n`);
    build("1");
    for (const [name, text] of Object.entries({ "compose.yaml": FILE, token: "key\n", "app.conf": "conf\n" }))
      write(name, text);
    const { PATH = "", DOCKER_HOST = "", DOCKER_CONFIG = "" } = cluster.engines.clientEnvironment("host1");
    const begin = (line: string, script?: string, input = "") => {
      const args = ["-s", cluster.socket, ...line.split(" "), ...(script ? ["sh", "-c", script] : [])];
      return start(args, { PATH, DOCKER_HOST, DOCKER_CONFIG }, { cwd, input });
    };
    const tsctl = async (status: number, ...line: Parameters<typeof begin>) => {
      const outcome = await begin(...line).outcome;
      t.is(outcome.status, status, `${line[0]}: ${outcome.stderr}`);
      return outcome;
    };
    const services = async () => (await tsctl(0, "service ls --format {{.Name}}")).stdout;

    const setup = "wget -qO- db | tee /state/setup /data/setup; cat /run/secrets/token /app.conf -; exit 3";
    t.is((await tsctl(3, "run --rm web", setup, "typed\n")).stdout, "row\nkey\nconf\ntyped\n");
    t.is((await tsctl(0, "run --rm report")).stdout, "row\n");
    t.is(await services(), "shop_db\n");

    const holder = begin("run -q web", "echo up >&2; exec sleep 1000000");
    await holder.untilError("up\n");
    const up = begin("up --verify 0s");
    await up.untilError('it is a command of "tsctl run"');
    holder.signal("SIGINT");
    t.is((await holder.outcome).status, 130);
    const { status, stdout } = await up.outcome;
    t.is(status, 0);
    t.notRegex(stdout, /shop_db/);
    t.is((await tsctl(0, "exec web cat /state/setup /data/setup")).stdout, "row\nrow\n");

    build("2");
    write(".env", "ROW=other\n");
    const beside = await tsctl(0, "run --build web", "echo $VERSION; wget -qO- db; touch /state/new");
    t.is(beside.stdout, "2\nrow\n");
    t.notRegex(beside.stderr, /read-only/);
    const twin = begin("run --no-build web");
    await twin.untilError("/state is read-only while shop_web.1 writes there: --write-volumes");
    twin.signal("SIGINT");
    await twin.outcome;
    await tsctl(0, "run --no-build --write-volumes web touch /state/other");
    t.is((await tsctl(0, "exec web", "echo $VERSION /state/*")).stdout, "1 /state/new /state/other /state/setup\n");

    const last = begin("run shop_web", "echo up >&2; exec sleep 1000000");
    await last.untilError("up\n");
    await tsctl(0, "down");
    t.regex((await last.outcome).stderr, /the task was stopped/);
    t.notRegex((await tsctl(0, "network ls")).stdout + (await tsctl(0, "secret ls")).stdout, /shop/);
  });
});

const MIGRATING = `
name: books
x-app: &app { build: ., stop_signal: SIGKILL, volumes: ["applied:/applied"] }
services:
  migrate: { <<: *app, command: sh -c "cat /migrations/* >>/applied/by-service" }
  web:
    <<: *app
    command: sleep 1000000
    pre_start: [{ command: sh -c "cat /migrations/* >>/applied/by-step" }]
    depends_on: { migrate: { condition: service_completed_successfully } }
volumes: { applied: }
`;

test.serial("an uncommitted migration is neither built nor applied, and only an own build is used", async (t) => {
  await withCluster(t, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: [IMAGE] }));
    const { PATH = "", DOCKER_HOST = "", DOCKER_CONFIG = "" } = cluster.engines.clientEnvironment("host1");
    const clone = () => {
      const cwd = temporaryDirectory(t);
      const add = (name: string) => writeFileSync(join(cwd, `${name}.sql`), `${name}\n`);
      writeFileSync(join(cwd, "compose.yaml"), MIGRATING);
      writeFileSync(join(cwd, "Dockerfile"), `FROM ${IMAGE}\nCOPY *.sql /migrations/\n`);
      add("first");
      const tsctl = async (line: string) => {
        const args = ["-s", cluster.socket, ...line.split(" ")];
        const outcome = await start(args, { PATH, DOCKER_HOST, DOCKER_CONFIG }, { cwd, input: "" }).outcome;
        t.is(outcome.status, 0, `${line}: ${outcome.stderr}`);
        return outcome;
      };
      return { add, tsctl };
    };
    const [ann, bob] = [clone(), clone()];
    await ann.tsctl("up --verify 0s");
    const history = (await ann.tsctl("stack history --format json")).stdout;
    const look = "run web grep -rh . /migrations";

    ann.add("uncommitted");
    const plain = await ann.tsctl(look);
    t.is(plain.stdout, "first\n");
    t.regex(
      plain.stderr,
      /^web uses the image \S*books_web\S+, which is deployed; to build your sources, add --build$/m,
    );
    t.notRegex(plain.stderr, /^building/m);

    await ann.tsctl("build -q");
    const built = await ann.tsctl(look);
    t.regex(built.stdout, /uncommitted/);
    t.regex(built.stderr, /which "tsctl build" has built in this checkout/);
    t.is((await bob.tsctl(look)).stdout, "first\n");

    t.is((await ann.tsctl("exec web cat /applied/by-service /applied/by-step")).stdout, "first\nfirst\n");
    t.is((await ann.tsctl("stack history --format json")).stdout, history);
    await ann.tsctl("down");
  });
});
