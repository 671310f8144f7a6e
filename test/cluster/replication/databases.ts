/** The replicated databases that tests deploy, each from its own Compose file. */

export interface Database {
  /** It is also the name of the stack. */
  readonly name: string;
  /** The project's folder with compose.yaml and the Dockerfile. */
  readonly folder: string;
  /** Another Compose file of that folder. */
  readonly file?: string;
  /** See thin-image.ts. */
  readonly hasThinImage?: boolean;
  /** The files of its secrets. The writer has the first password. */
  readonly secrets: readonly string[];
  /** The members that share a budget of one, as service and slot. Those of the first group hold the rows. */
  readonly groups: readonly (readonly string[])[];
  /** The writer's protocol, its network, and the one name that it knows. */
  readonly protocol: string;
  readonly network: string;
  readonly host: string;
  /** Commands in a member: one that creates the table, and one that prints the member's ids. */
  readonly prepare?: readonly string[];
  readonly list: readonly string[];
  /** A shell line that succeeds in the member on which the writes depend most, once another could take over. */
  readonly isPrimary: string;
}

const slots = (service: string, count = 3) => Array.from({ length: count }, (_, at) => `${service}.${at + 1}`);

export const PATRONI: Database = {
  name: "pg",
  folder: "examples/postgres-ha",
  secrets: ["postgres-password.txt", "replication-password.txt", "patroni-password.txt"],
  groups: [slots("pg_db"), slots("pg_etcd")],
  protocol: "postgres",
  network: "pg_clients",
  host: "pg_db",
  prepare: [
    "sh",
    "-c",
    "PGPASSWORD=$PATRONI_SUPERUSER_PASSWORD psql -h db -c 'CREATE TABLE IF NOT EXISTS writes (id bigint)'",
  ],
  list: ["psql", "-Atc", "SELECT id FROM writes"],
  isPrimary: "curl -f localhost:8008/primary && curl localhost:8008/cluster | grep sync_standby",
};

export const ETCD: Database = {
  name: "etcd",
  folder: "examples/etcd",
  secrets: [],
  groups: [["etcd_e1.1", "etcd_e2.1", "etcd_e3.1"]],
  protocol: "etcd",
  network: "etcd_default",
  host: "etcd",
  list: ["etcdctl", "get", "--prefix", "--keys-only", "--consistency=s", ""],
  isPrimary: "etcdctl endpoint status | cut -d, -f5 | grep true",
};

export const GALERA: Database = {
  name: "galera",
  folder: "examples/galera",
  secrets: ["app-password.txt"],
  groups: [slots("galera_db")],
  protocol: "mariadb",
  network: "galera_default",
  host: "db",
  prepare: ["mariadb", "-e", "CREATE TABLE IF NOT EXISTS app.writes (id bigint PRIMARY KEY)"],
  list: ["mariadb", "-NBe", "SELECT id FROM app.writes"],
  isPrimary: "mariadb -NBe 'SHOW PROCESSLIST' | cut -f2 | grep -x app",
};

export const REDIS: Database = {
  name: "redis",
  folder: "test/cluster/replication/redis",
  secrets: [],
  groups: [slots("redis_db", 2)],
  protocol: "redis",
  network: "redis_default",
  host: "db",
  list: ["redis-cli", "smembers", "writes"],
  isPrimary: "redis-cli role | grep -x master",
};

export const SENTINEL: Database = {
  ...REDIS,
  file: "sentinel.yaml",
  protocol: "redisUnpooled",
  groups: [slots("redis_db"), slots("redis_sentinel")],
  isPrimary: "redis-cli info replication | grep -c state=online | grep -x 2",
};

export function servicesOf({ groups }: Database): readonly string[] {
  return [...new Set(groups.flat().map((member) => member.split(".")[0]!))];
}
