/** Debian's PostgreSQL as a service with one replica on a named volume, in a container or as a process. */
import { existsSync, mkdirSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { procText } from "../fabric/host-processes.js";
import { type Runtime, Witness } from "./witness.js";

/** The files of the package, which scripts/setup.sh unpacks. */
const PACKAGE = resolve(import.meta.dirname, "../../postgresql-15/usr");
const PROGRAMS = "lib/postgresql/15/bin";
export const PGBENCH = join(PACKAGE, PROGRAMS, "pgbench");

/** Like the official image, it creates a database when it finds none, and so hides that its volume is the wrong one. */
const SERVE = `set -e
programs=$1 data=$2 initdb=$3
shift 3
as_nobody="/usr/bin/setpriv --reuid 65534 --regid 65534 --clear-groups"
if [ ! -e "$data/cluster" ]; then
  chown 65534 "$data"
  rm -rf "$data/new"
  $as_nobody "$programs/initdb" --username postgres --auth trust --no-locale --data-checksums $initdb "$data/new"
  echo "host all all all trust" >>"$data/new/pg_hba.conf"
  echo "CREATE TABLE commits (id bigint PRIMARY KEY)" | $as_nobody "$programs/postgres" --single -D "$data/new" postgres
  mv "$data/new" "$data/cluster"
fi
exec $as_nobody "$programs/postgres" -D "$data/cluster" "$@"`;

const SETTINGS = ["listen_addresses=0.0.0.0", "unix_socket_directories=", "jit=off", "dynamic_shared_memory_type=sysv"];

export interface PostgresOptions {
  /** The name of the service, and of its volume. */
  readonly name: string;
  readonly runtime: Runtime;
  /** The published port. */
  readonly port: number;
  /** Whether the log has segments of PostgreSQL's usual size. Otherwise they are small, so that the volume is quick to copy. */
  readonly isLarge?: boolean;
  /** The fields of `--mount` that say where the data is, in place of the named volume. */
  readonly source?: string;
}

export class Postgres {
  readonly name: string;
  readonly port: number;
  readonly witness: Witness;
  readonly #options: PostgresOptions;
  /** Where tasks mount the package, since their user may have no access to the project's folder. */
  readonly #package: string;

  /** @param directory a folder that all hosts see, in which the database gets a folder of its own */
  constructor(directory: string, options: PostgresOptions) {
    if (!existsSync(PGBENCH)) throw new Error("PostgreSQL is not unpacked: run `npm run setup`");
    this.name = options.name;
    this.port = options.port;
    this.#options = options;
    this.witness = new Witness(join(directory, options.name));
    this.#package = join(directory, options.name, "package");
    mkdirSync(this.#package);
  }

  /** Returns the arguments of tsctl that create the service. @param flags further flags of `service create` */
  createArguments(release: number, ...flags: readonly string[]): readonly string[] {
    const { name, port, runtime, source = `source=${name}` } = this.#options;
    const { dataFolder } = this.witness;
    return [
      ...["service", "create", "--name", name, "--publish", `${port}:5432`, "--stop-signal", "SIGINT"],
      ...["--restart-delay", "200ms", "--update-monitor", "500ms", "--update-failure-action", "continue"],
      ...["--mount", `${source},target=${dataFolder}`],
      ...["--mount", `type=bind,source=${PACKAGE},target=${this.#package},readonly`],
      ...flags,
      ...this.witness.serviceArguments(runtime, release, this.#command),
    ];
  }

  /** The service in a Compose file, which must declare a volume of its name. It publishes no port. */
  get composeService(): object {
    const volumes = [`${this.name}:${this.witness.dataFolder}`, `${PACKAGE}:${this.#package}:ro`];
    return { ...this.witness.composeKeys(this.#command, volumes), stop_signal: "SIGINT" };
  }

  get #command(): readonly string[] {
    const { isLarge } = this.#options;
    const settings = [...SETTINGS, ...(isLarge ? [] : ["shared_buffers=8MB", "min_wal_size=2MB"])];
    return [
      ...["sh", "-c", SERVE, "serve", join(this.#package, PROGRAMS), this.witness.dataFolder],
      ...[isLarge ? "" : "--wal-segsize=1", ...settings.map((setting) => `--${setting}`)],
    ];
  }

  /** The host on which the database started last. */
  get host(): string {
    const start = this.witness.starts.at(-1);
    if (!start) throw new Error(`${this.name} has never started`);
    return start.node;
  }

  /** The process ids of this database's running servers, on all hosts. */
  get servers(): readonly number[] {
    const command = `${join(this.#package, PROGRAMS)}/postgres\0-D\0`;
    return readdirSync("/proc")
      .filter((entry) => /^\d+$/.test(entry) && procText(Number(entry), "cmdline").startsWith(command))
      .map(Number);
  }
}
