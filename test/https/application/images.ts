/**
 * Stand-ins for the images of examples/reader, since tests reach no registry. They have the same names, users and interfaces, and Debian's builds of the
 * programs: PostgreSQL 15, and the Miniflux of Debian 13 and of its successor.
 */
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { librariesOf, makeImage } from "../../../scripts/fabric/image.js";
import { BUILD } from "../../../scripts/fabric/programs.js";

type Files = Record<string, string | Buffer>;

const SERVER_PACKAGE = join(BUILD, "postgresql-15");
const POSTGRES = "/usr/lib/postgresql/15";
const DATA = "/var/lib/postgresql/data";

/** What the official image's entrypoint does with POSTGRES_USER, POSTGRES_PASSWORD and POSTGRES_PASSWORD_FILE. */
const ENTRYPOINT = `#!/bin/sh
set -e
[ "$1" = postgres ] || exec "$@"
as_postgres="/usr/bin/setpriv --reuid 999 --regid 999 --clear-groups"
mkdir -p /var/run/postgresql
chown 999:999 "$PGDATA" /var/run/postgresql
chmod 700 "$PGDATA"
if [ ! -e "$PGDATA/PG_VERSION" ]; then
  [ -n "$POSTGRES_USER" ] || POSTGRES_USER=postgres
  [ -z "$POSTGRES_PASSWORD" ] || { POSTGRES_PASSWORD_FILE=/tmp/password; echo "$POSTGRES_PASSWORD" >/tmp/password; }
  $as_postgres initdb --username "$POSTGRES_USER" --pwfile "$POSTGRES_PASSWORD_FILE" --no-locale --encoding UTF8
  echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
  printf "listen_addresses = '*'\\njit = off\\n" >>"$PGDATA/postgresql.conf"
  [ "$POSTGRES_USER" = postgres ] || echo "CREATE DATABASE $POSTGRES_USER" | $as_postgres postgres --single postgres
fi
exec $as_postgres "$@"
`;

export function postgresImage(tag: string): Buffer {
  const files: Files = {
    "/entrypoint": ENTRYPOINT,
    "/etc/passwd": "root:x:0:0::/root:/bin/sh\npostgres:x:999:999::/var/lib/postgresql:/bin/sh\n",
    "/usr/share/zoneinfo/UTC": readFileSync("/usr/share/zoneinfo/UTC"),
    ...program("/usr/bin/setpriv"),
  };
  for (const name of ["postgres", "initdb"]) {
    Object.assign(files, program(`${POSTGRES}/bin/${name}`, join(SERVER_PACKAGE, POSTGRES, "bin", name)));
  }
  for (const name of ["pg_isready", "psql", "pg_dump", "pg_dumpall", "pg_restore"]) {
    Object.assign(files, program(`${POSTGRES}/bin/${name}`));
  }
  const modules = ["plpgsql", "dict_snowball", "hstore"].map((name) => `${POSTGRES}/lib/${name}.so`);
  const shared = readdirSync(join(SERVER_PACKAGE, "usr/share/postgresql"), { recursive: true, encoding: "utf8" });
  for (const path of [...modules, ...shared.map((name) => `/usr/share/postgresql/${name}`)]) {
    const source = join(SERVER_PACKAGE, path);
    if (statSync(source, { throwIfNoEntry: false })?.isFile()) files[path] = readFileSync(source);
  }
  const config = {
    Entrypoint: ["/entrypoint"],
    Cmd: ["postgres"],
    Env: [`PATH=/bin:${POSTGRES}/bin`, `PGDATA=${DATA}`],
    Volumes: { [DATA]: {} },
    StopSignal: "SIGINT",
  };
  return makeImage({ tags: [tag], files, config });
}

/**
 * @param release the release of Debian whose build it contains
 * @param isRenumbered makes the program report another version than its own, with the major number 9
 */
export function minifluxImage(tag: string, release: "trixie" | "forky", isRenumbered = false): Buffer {
  const source = join(BUILD, "miniflux", release);
  if (!existsSync(source))
    throw new Error(`${source} is missing: "scripts/setup/fetch-miniflux.sh ${release}" downloads it`);
  const config = { Cmd: ["/usr/bin/miniflux"], Env: ["PATH=/usr/bin:/bin", "LISTEN_ADDR=0.0.0.0:8080"], User: "65534" };
  const files = program("/usr/bin/miniflux", source);
  if (isRenumbered) {
    const code = files["/usr/bin/miniflux"] as Buffer;
    const version = execFileSync(source, ["-version"], { encoding: "utf8" }).trim();
    code.write("9", code.indexOf(version));
  }
  return makeImage({ tags: [tag], files, config });
}

/** Returns a program with its libraries. */
export function program(path: string, source: string = path): Files {
  const libraries = librariesOf(source).map((library) => [library, readFileSync(library)]);
  return { [path]: readFileSync(source), ...Object.fromEntries(libraries) };
}
