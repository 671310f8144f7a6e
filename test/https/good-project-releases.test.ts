/**
 * Runs `tsctl up` without flags 100 times in new projects that build Debian's servers. Every release works, although
 * many of them crash, fail or refuse the check for a while.
 */
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { minifluxImage, postgresImage, program } from "./application/images.js";
import { alarmsOf } from "./false-alarms.js";
import { nginxAndPhpImages, nginxConfig, PHP_FPM, phpBehindNginx, toPhp } from "./projects/nginx-and-php.js";
import { composeFile, type Files, loaded, PORT, Project, prepare } from "./projects/project.js";
import { useHttpsBed } from "./use-bed.js";

const SLOW_START_SECONDS = 120;
const ETCD =
  `etcd --data-dir /tmp/data --logger zap --listen-client-urls http://0.0.0.0:${PORT} ` +
  `--advertise-client-urls http://127.0.0.1:${PORT}`;

interface Site {
  readonly name: string;
  readonly releases: number;
  /** What a visitor may get after each release. */
  readonly statuses: readonly number[];
  files(project: Project, version: number): Files;
}

/** Lets one request pass in so many seconds, whoever sends it. */
function limiter(seconds: number): string {
  return `limit_req_zone $host zone=all:1m rate=${60 / seconds}r/m; limit_req zone=all; limit_req_status 429;`;
}

/** Returns a project of one service, whose image has all the given files in its root. */
function built({ labels }: Project, version: number, base: string, command: string, files: Files = {}): Files {
  const all = Object.entries({ ...files, version: String(version) }).map(([name, text]) => [`root/${name}`, text]);
  return {
    ...composeFile({ web: { build: ".", deploy: { labels } } }),
    ...Object.fromEntries(all),
    Dockerfile: `FROM ${base}\nCOPY root /\nCMD ${command}\n`,
  };
}

function nginx(server: string, http?: string): Site["files"] {
  const files = { "nginx.conf": nginxConfig(`listen ${PORT}; ${server}`, http) };
  return (project, version) => built(project, version, "nginx:1", "exec serve", files);
}

/** Only the later releases are slow, since a first one has no route to lose. */
function startSeconds(version: number): number {
  return version === 1 ? 0 : SLOW_START_SECONDS;
}

/** nginx answers 502 until the php-fpm in the same container listens. */
function slowContainer(project: Project, version: number): Files {
  const command = `trap exit TERM; serve & (sleep ${startSeconds(version)}; exec ${PHP_FPM}) & wait`;
  const files = { "nginx.conf": nginxConfig(toPhp("127.0.0.1")), "app/index.php": "<?php echo 'ready';" };
  return built(project, version, "php:1", command, files);
}

/** Each release restarts PostgreSQL too. Without it, Miniflux crashes at its start, and answers 500 later. */
function reader(waitsForDatabase: boolean): Site["files"] {
  const healthcheck = { test: "pg_isready --host 127.0.0.1 --username miniflux", interval: "2s", start_period: "5m" };
  // With the same services and volumes, the project that comes second would be taken for the other one, renamed.
  const volume = waitsForDatabase ? "ordered" : "data";
  return ({ labels }, version) => {
    const web = {
      build: ".",
      environment: {
        DATABASE_URL: "postgres://miniflux:secret@db/miniflux?sslmode=disable",
        LISTEN_ADDR: `0.0.0.0:${PORT}`,
        RUN_MIGRATIONS: "1",
      },
      deploy: { labels },
      ...(waitsForDatabase && { depends_on: { db: { condition: "service_healthy" } } }),
    };
    const db = {
      ...loaded("postgres:15"),
      command: `postgres -c max_connections=${50 + version}`,
      environment: { POSTGRES_USER: "miniflux", POSTGRES_PASSWORD: "secret" },
      volumes: [`${volume}:/var/lib/postgresql/data`],
      ...(waitsForDatabase && { healthcheck }),
    };
    return {
      ...composeFile({ web, db }, { volumes: { [volume]: {} } }),
      Dockerfile: "FROM miniflux:2\nCOPY version /\n",
      version: String(version),
    };
  };
}

function php(settings: (version: number) => { startSeconds?: number; http?: string }): Site["files"] {
  return (project, version) => phpBehindNginx(project, { code: `echo ${version};`, ...settings(version) });
}

const SITES: readonly Site[] = [
  { name: "reader", releases: 11, statuses: [200], files: reader(false) },
  { name: "ordered-reader", releases: 11, statuses: [200], files: reader(true) },
  { name: "slow", releases: 4, statuses: [200], files: slowContainer },
  { name: "slow-behind", releases: 4, statuses: [200], files: php((n) => ({ startSeconds: startSeconds(n) })) },
  { name: "limited", releases: 12, statuses: [200, 429], files: nginx("root /; index version;", limiter(60)) },
  { name: "limited-front", releases: 10, statuses: [200, 429], files: php(() => ({ http: limiter(10) })) },
  { name: "blog", releases: 12, statuses: [200], files: php(() => ({})) },
  { name: "login", releases: 12, statuses: [302], files: nginx("return 302 https://accounts.example.test/;") },
  { name: "members", releases: 12, statuses: [401], files: nginx("return 401;") },
  { name: "api", releases: 12, statuses: [404], files: (project, n) => built(project, n, "etcd:3", `exec ${ETCD}`) },
];

const bed = useHttpsBed(test, "gp", { hosts: ["host1", "host2"], engines: {}, timeoutMs: 240_000 });

test.serial.before(() =>
  prepare(
    bed(),
    nginxAndPhpImages(),
    postgresImage("postgres:15"),
    minifluxImage("miniflux:2", "trixie"),
    makeImage({ tags: ["etcd:3"], files: program("/bin/etcd", join(BUILD, "etcd-server/usr/bin/etcd")) }),
  ),
);

test("100 good releases cause no failure, warning or lasting problem", async (t) => {
  const outputs: string[] = [];
  const failures: string[] = [];
  const deployAll = async ({ name, releases, statuses, files }: Site): Promise<void> => {
    const project = new Project(bed(), name);
    await bed().point(project.host);
    const seconds: number[] = [];
    for (let version = 1; version <= releases; version++) {
      const { status, output, begunMs, endedMs } = await project.up(files(project, version));
      outputs.push(output);
      seconds.push(Math.round((endedMs - begunMs) / 1000));
      if (status !== 0) failures.push(output);
      // This proves that the release was good.
      await bed().untilServed(project.host, { holds: (answer) => statuses.includes(answer.status) });
    }
    t.log(`${name}: ${seconds.join(", ")} s`);
  };
  await Promise.all(SITES.map(deployAll));
  t.deepEqual(
    { releases: outputs.length, failures, ...(await alarmsOf(bed().cluster, outputs)) },
    { releases: 100, failures: [], warnings: [], problems: [] },
  );
});
