/** Recognizes database servers and their data directories from an image and a command. The module is pure. */
import { posix } from "node:path";
import { parseImage } from "../images/image-reference.js";
import { cleanPath, isWithin } from "./volume-directories.js";

/** What a container or a process runs. */
export interface Program {
  /** Empty for a process. */
  readonly image: string;
  /** The entrypoint and its arguments, as far as they are known; none for the image's own command. */
  readonly words: readonly string[];
  readonly env: readonly string[];
}

/** What an image runs by itself. */
export interface ImageCommand {
  readonly entrypoint: readonly string[];
  readonly args: readonly string[];
  readonly env: readonly string[];
}

interface Database {
  /** Forks that open each other's files have one name. */
  readonly name: string;
  /** Matches the last part of the names of the images whose own command is the server. */
  readonly images: RegExp;
  readonly commands: RegExp;
  readonly directories: readonly string[];
  /** Matches the variables with which the official image sets up a database, and so do those built from it. */
  readonly setUp?: RegExp;
  /** Matches the settings without which the server is only a cache. */
  readonly lasts?: RegExp;
}

const DATABASES: readonly Database[] = [
  {
    name: "PostgreSQL",
    images: /^(postgres|postgresql|postgis|timescaledb(-ha)?|pgvector|pgvecto-rs|pgautoupgrade)$/,
    commands: /^(postgres|postmaster|patroni)$/,
    directories: ["/var/lib/postgresql/data", "/bitnami/postgresql/data", "/home/postgres/pgdata/data"],
    setUp: /^POSTGRES_(PASSWORD|HOST_AUTH_METHOD)/,
  },
  {
    name: "MySQL",
    images: /^(mysql|mysql-server|mariadb|percona|percona-server)$/,
    commands: /^(mysqld|mariadbd)([_-]safe)?$/,
    directories: ["/var/lib/mysql", "/bitnami/mysql/data", "/bitnami/mariadb/data"],
    setUp: /^(MYSQL|MARIADB)_\w*(ROOT|EMPTY)_PASSWORD/,
  },
  {
    name: "MongoDB",
    images: /^(mongo|mongodb|mongodb-community-server)$/,
    commands: /^mongod$/,
    directories: ["/data/db", "/bitnami/mongodb/data"],
    setUp: /^MONGO_INITDB_/,
  },
  {
    name: "Redis",
    images: /^(redis|redis-stack(-server)?|valkey|keydb)$/,
    commands: /^(redis|valkey|keydb)-server$/,
    directories: ["/data", "/var/lib/redis", "/bitnami/redis/data", "/bitnami/valkey/data"],
    lasts: /(--appendonly[ =]+|_AOF_ENABLED=)["']?yes\b/i,
  },
  { name: "etcd", images: /^etcd$/, commands: /^etcd$/, directories: ["/var/lib/etcd", "/bitnami/etcd/data"] },
  {
    name: "ClickHouse",
    images: /^clickhouse(-server)?$/,
    commands: /^clickhouse-server$/,
    directories: ["/var/lib/clickhouse"],
  },
];

/** Matches the variables and flags that name another data directory. */
const DATA_VARIABLE = /^(?:PGDATA|PATRONI_POSTGRESQL_DATA_DIR|ETCD_DATA_DIR)=(\/.*)/;
const DATA_FLAG = /(?:^| )(?:-D|--datadir|--data-dir|--dbpath|--dir)[ =]?["']?(\/[^\s"';]*)/g;
/** PostgreSQL's image from version 18 on, and Debian's packages, have the version in the path. */
const POSTGRES_VERSION = /(?<=^\/var\/lib\/postgresql\/)\d+(\/(docker|main))?$/;
/** Matches the words that may stand before the program in a command. */
const WRAPPER = /^(-|\w+=)|(^|\/)((a|ba|da)?sh|exec|env|then|else|tini|dumb-init|[\w-]*entrypoint(\.sh)?)$/;
const OTHER_USER = /\S*\b(?:gosu|su-exec|su(?: -)?|runuser -u) \S+/g;
/** Matches the names of programs that work beside a server, often in its image and with its mounts. */
const TOOL = /back(up|rest)|dump|restore|restic|borg|kopia|duplica|barman|wal-?[ge]|exporter|cron/;
/** Matches the variables that the official images of databases pass on to those built from them. */
const OFFICIAL_IMAGE = /^(PG|MYSQL|MARIADB|MONGO|REDIS|VALKEY)_(MAJOR|VERSION)=/;

/** Returns the name of the database whose server a program is, if that keeps its data in the mount at a target. */
export function databaseAt(program: Program, target: string): string | undefined {
  return serversOf(program).find(({ database, isNamed }) =>
    isNamed
      ? coversData(target, [...database.directories, ...namedDirectories(program)])
      : isDataPath(target, database),
  )?.database.name;
}

/**
 * Whether its image or its command shows that a program is a database's server.
 * @param isDatabaseImage whether the image's own command is known to start one
 */
export function isDatabaseServer(program: Program, isDatabaseImage = false): boolean {
  if (isDatabaseImage && keepsOwnCommand(program.words) && !isSentinel(program.words)) return true;
  return serversOf(program).some(({ isNamed }) => isNamed);
}

/** Whether an image's own command starts a database's server, whatever its name is. */
export function startsDatabase({ entrypoint, args, env }: ImageCommand): boolean {
  const script = entrypoint.length === 1 ? posix.basename(entrypoint[0]!) : "";
  const isOfficial = script === "docker-entrypoint.sh" && env.some((text) => OFFICIAL_IMAGE.test(text));
  // A script usually prepares something, and then runs its arguments.
  const words = script.endsWith(".sh") && !TOOL.test(script) ? args : [...entrypoint, ...args];
  return isDatabaseServer({ image: "", words, env: [] }, isOfficial && args.length > 0);
}

/** Whether only its variables suggest that a program is a database. An application often has those too. */
export function resemblesDatabase(program: Program): boolean {
  return serversOf(program).some(({ isNamed }) => !isNamed);
}

/** Returns where a server keeps data that must last. Redis and its kin count as caches unless they log each write. */
export function dataDirectoryOf(program: Program): string | undefined {
  const { database } = serversOf(program).find(({ isNamed }) => isNamed) ?? {};
  if (!database || database.lasts?.test([...program.words, ...program.env].join(" ")) === false) return undefined;
  const vendor = /bitnami/.test(program.image) ? `/bitnami/${shortName(program.image)}/` : "/";
  const usual = database.directories.find((directory) => directory.startsWith(vendor)) ?? database.directories[0]!;
  return cleanPath(namedDirectories(program).at(-1) ?? usual);
}

/** Whether the images of a database come with this directory. */
export function isUsualDirectory(path: string): boolean {
  return DATABASES.some(({ directories }) => directories.includes(path));
}

/** Lists the databases whose server a program may be. Without `isNamed`, only its variables suggest so. */
function serversOf(program: Program): readonly { readonly database: Database; readonly isNamed: boolean }[] {
  const { words, env } = program;
  if (isSentinel(words)) return [];
  const commands = commandsOf(words);
  const image = shortName(program.image);
  const runs = (database: Database): boolean => {
    if (commands.some((command) => database.commands.test(command))) return true;
    if (!keepsOwnCommand(words)) return false;
    return database.images.test(image) || (!TOOL.test(image) && env.some((text) => database.setUp?.test(text)));
  };
  return DATABASES.filter(runs).map((database) => ({
    database,
    isNamed: database.images.test(image) || commands.length > 0,
  }));
}

function isSentinel(words: readonly string[]): boolean {
  return words.some((word) => /(^| )--sentinel\b/.test(word));
}

function namedDirectories({ words, env }: Program): readonly string[] {
  return [
    ...env.flatMap((text) => DATA_VARIABLE.exec(text)?.[1] ?? []),
    ...[...words.join(" ").matchAll(DATA_FLAG)].map(([, path]) => path!),
  ];
}

/** Whether an unknown image or script has a mount where only a database keeps its data, and so may start a server. */
export function mayServeAt({ image, words }: Program, target: string): boolean {
  if (!DATABASES.some((database) => isDataPath(target, database))) return false;
  if (TOOL.test([shortName(image), ...words].join(" "))) return false;
  return keepsOwnCommand(words) || words.some((word) => /\.sh\b/.test(word));
}

function shortName(image: string): string {
  return posix.basename(parseImage(image)?.path ?? "");
}

/** The entrypoints of the images pass flags, and Redis's also a configuration file, to the server. */
function keepsOwnCommand([first = "-"]: readonly string[]): boolean {
  return first.startsWith("-") || first.endsWith(".conf");
}

/** Lists the programs that a command starts, also by a shell line. "postgres" in `pg_dump -U postgres` is none. */
function commandsOf(words: readonly string[]): readonly string[] {
  if (keepsOwnCommand(words)) return [];
  const line = words.join(" ").replaceAll("\\\n", " ").replace(OTHER_USER, "");
  return line.split(/[;&|\n]|\bexec /).flatMap((command) => {
    const first = command.split(/[\s"']+/).find((word) => word !== "" && !WRAPPER.test(word));
    return first === undefined ? [] : posix.basename(first);
  });
}

function coversData(target: string, directories: readonly string[]): boolean {
  const path = cleanPath(target);
  const paths = [path, path.replace(POSTGRES_VERSION, "data")];
  return directories.some((directory) => paths.some((one) => isWithin(cleanPath(directory), one)));
}

/** Whether a mount's target alone shows that it holds this database's data. /data and /var/lib are too common. */
function isDataPath(target: string, { directories }: Database): boolean {
  return !/^\/(data|var(\/lib)?|home|bitnami)?$/.test(cleanPath(target)) && coversData(target, directories);
}
