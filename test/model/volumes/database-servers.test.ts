import test from "ava";
import { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { sharedServerVolume } from "../../../src/model/volumes/database-servers.js";
import { slotUser, type VolumeUser } from "../../../src/model/volumes/volume-use.js";

interface Writer {
  readonly image?: string;
  readonly args?: readonly string[];
  readonly env?: readonly string[];
  readonly source?: string;
  readonly target?: string;
  readonly subpath?: string;
  readonly options?: Record<string, string>;
  readonly readonly?: boolean;
  readonly label?: string;
}

function userOf(name: string, writer: Writer): VolumeUser {
  const { image = "postgres:17", source = "data", target = "/var/lib/postgresql/data", args, env, label } = writer;
  const type = source.startsWith("/") ? MountType.BIND : MountType.VOLUME;
  const volumeOptions = { subpath: writer.subpath, driverConfig: { options: writer.options } };
  const mounts = [{ type, source, target, readonly: writer.readonly, volumeOptions }];
  const spec = ServiceSpec.fromPartial({
    annotations: { name, labels: label ? { "tswarm.at-most-one": label } : {} },
    task: { runtime: { $case: "container", value: { image, args, env, mounts } } },
  });
  return slotUser(name, spec, 1);
}

const shell = (line: string): Writer => ({ args: ["sh", "-c", line] });
const twice = (writer: Writer): readonly Writer[] => [writer, writer];
const APP: Writer = { image: "app:1", target: "/srv", label: "true" };
const REDIS: Writer = { image: "redis", target: "/data" };
const DIGEST = `@sha256:${"a".repeat(64)}`;
const nfs = (source: string, host: string): Writer => ({ source, options: { o: `addr=${host}`, device: ":/db" } });

/** The second writer is the official PostgreSQL, unless it is given. */
const CLASHING: Readonly<Record<string, readonly Writer[]>> = {
  "another tag and registry": [{ image: `mirror.example:5000/library/postgres:16-alpine${DIGEST}` }],
  "an image with an extension": [{ image: "postgis/postgis" }],
  "the parent directory": [{ target: "/var/lib/postgresql/" }],
  "the directory of a version": [{ target: "/var/lib/postgresql/18/docker" }],
  "a directory from a variable": [{ target: "/pg", env: ["PGDATA=/pg/data"] }],
  "flags for the server": [{ args: ["-c", "wal_level=logical"] }],
  "the server in a shell line": [shell("chown x /key && exec docker-entrypoint.sh postgres -c ssl=on")],
  "the server in any image": [{ image: "own", target: "/d", args: ["gosu", "x", "/bin/postgres", "-D", "/d/pg"] }],
  "an image built from the official one": [{ image: "shop_db", env: ["POSTGRES_PASSWORD_FILE=/p"] }],
  "an unknown image in a data directory, twice": twice({ image: "own" }),
  "a start script, twice": twice({ args: ["/start.sh"] }),
  "a fork": [REDIS, { ...REDIS, image: "valkey/valkey", args: ["/etc/valkey.conf"] }],
  "a bind mount": [{ source: "/srv/db" }, { source: "/srv/db/" }],
  "a bind mount and a volume that shows it": [{ source: "/srv/db" }, { options: { o: "bind", device: "/srv/db" } }],
  "a volume named after its node": twice({ source: "db-{{.Node.Hostname}}" }),
  "one export under two names": [nfs("a", "10.0.0.1"), nfs("b", "10.0.0.1")],
  "labelled versions of one program": [APP, { ...APP, image: "app:2" }],
  "a labelled image under two names": [`a${DIGEST}`, `b${DIGEST}`].map((image) => ({ ...APP, image })),
};

const SHARING: Readonly<Record<string, readonly Writer[]>> = {
  "another volume": [{ source: "other" }],
  "a reader": [{ readonly: true }],
  "an exempt server": [{ label: "false" }],
  "a client in the server's image": [shell("while :; do pg_dump -U postgres \\\n postgres; done")],
  "a client under the server's user": [{ args: ["gosu", "postgres", "psql"] }],
  "a script in the server's image": [{ args: ["/nightly.sh"] }],
  "a backup tool with the server's variables": [{ image: "own/pgbackrest", env: ["POSTGRES_PASSWORD=x"] }],
  "an unknown tool": [{ image: "own" }],
  "an application with the server's variables": twice({ image: "app", target: "/data", env: ["MONGO_INITDB_X=1"] }),
  "servers with a folder for dumps": twice({ target: "/dumps" }),
  "servers in different subpaths": [{ subpath: "a" }, { subpath: "b" }],
  "directories named after their services": twice({ source: "/srv/{{.Service.Name}}" }),
  "exports of two hosts": [nfs("a", "10.0.0.1"), nfs("b", "10.0.0.2")],
  "a sentinel": [REDIS, { ...REDIS, args: ["redis-server", "/s.conf", "--sentinel"] }],
  "web servers": twice({ image: "nginx", target: "/data" }),
  "an application and its worker": [APP, { ...APP, args: ["worker"] }],
  "a program that has the label only once": [APP, { ...APP, label: undefined }],
};

for (const cases of [CLASHING, SHARING]) {
  for (const [name, [one = {}, other = {}]] of Object.entries(cases)) {
    test(`${cases === CLASHING ? "one writer" : "shared"}: ${name}`, (t) => {
      t.is(sharedServerVolume(userOf("a", one), userOf("b", other)) !== undefined, cases === CLASHING);
      t.is(sharedServerVolume(userOf("b", other), userOf("a", one)) !== undefined, cases === CLASHING);
    });
  }
}
