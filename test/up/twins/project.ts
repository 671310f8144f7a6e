/**
 * The project that both twins run: a site, a database whose volume is mounted too high and which also has an SQLite
 * file, and a cache like Redis.
 */
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { makeImage } from "../../../scripts/fabric/image.js";
import { program } from "../../https/application/images.js";

export const SERVICES = ["web", "db", "cache"] as const;
export type Service = (typeof SERVICES)[number];

/** The files in which each service keeps rows, by the name of the place. */
const ROW_FILES: Readonly<Record<Service, Readonly<Record<string, string>>>> = {
  web: { static: "/static/rows", uploads: "/uploads/rows", anonymous: "/anonymous/rows", "web-container": "/rows" },
  db: { db: "/var/db/data/rows", "db-container": "/rows" },
  cache: { cache: "/tmp/rows" },
};
/** The place of the rows that db keeps in a single mounted file. */
export const SQLITE_PLACE = "sqlite";
export const PLACES: readonly string[] = [SQLITE_PLACE, ...Object.values(ROW_FILES).flatMap(Object.keys)];

/** It makes no checkpoint, like a server that never closes its database, so the commits stay in the container's log. */
const SQLITE = "sqlite3 -bail -cmd '.output /dev/null' -cmd '.dbconfig no_ckpt_on_close on' -cmd .output /app.db";

const SERVE = "httpd -f -p 80 -h /www & wait $!";
const SAVE = "cp /tmp/rows /data/dump";
const COMMANDS: Readonly<Record<Service, string>> = {
  web: `trap 'exit 0' TERM; ${SERVE}`,
  db: `trap 'exit 0' TERM; ${SERVE}`,
  cache: `cp /data/dump /tmp/rows || : >/tmp/rows; trap '${SAVE}; exit 0' TERM; ${SERVE}`,
};
const VOLUMES: Readonly<Record<Service, Readonly<Record<string, object>>>> = {
  web: {},
  db: { "/var/db/data": {} },
  cache: { "/data": {}, "/tmp": {} },
};
const SETTINGS = ["greeting $GREETING", "password $PASSWORD", "mode $MODE", "users $(xargs </users)"];

const cgi = (...lines: readonly string[]): string => ["#!/bin/sh", "echo", ...lines, "true", ""].join("\n");

/**
 * Returns the images. `/cgi-bin/state` prints a line with a name and a value for each setting and place of rows.
 * `/cgi-bin/add?ROW` adds a row to each place, `/cgi-bin/save` writes the cache to its disk, and `/cgi-bin/crash` ends the container.
 */
export function projectImages(): Buffer {
  const imageOf = (service: Service, version: number) => {
    const places = Object.entries(ROW_FILES[service]);
    const state = [
      `${service}-version ${version}`,
      ...(service === "web" ? SETTINGS : []),
      ...places.map(([place, file]) => `${place} $(xargs 2>/dev/null <${file})`),
    ];
    const additions = places.map(([, file]) => `echo "$QUERY_STRING" >>${file}`);
    if (service === "db") {
      state.push(`${SQLITE_PLACE} $(${SQLITE} 'SELECT text FROM rows' | xargs)`);
      additions.push(`${SQLITE} "INSERT INTO rows VALUES ('$QUERY_STRING')"`);
    }
    const files = {
      ...(service === "db" && program("/bin/sqlite3", "/usr/bin/sqlite3")),
      "www/cgi-bin/state": cgi(...state.map((line) => `echo "${line}"`)),
      "www/cgi-bin/add": cgi(...additions),
      "www/cgi-bin/save": cgi(SAVE),
      "www/cgi-bin/crash": cgi(SAVE, "killall -KILL httpd"),
    };
    const config = { Cmd: ["sh", "-c", COMMANDS[service]], Volumes: VOLUMES[service] };
    return { tags: [`twin-${service}:${version}`], files, config };
  };
  return makeImage(...SERVICES.flatMap((service) => [1, 2].map((version) => imageOf(service, version))));
}

/** Creates the SQLite file of a new project, in WAL mode. */
export function createDatabase(folder: string): void {
  using database = new DatabaseSync(join(folder, "app.db"));
  database.exec("PRAGMA journal_mode = WAL; CREATE TABLE rows (text)");
}

/** What the owner of the project edits. */
export interface Edits {
  /** The variable in `.env`; undefined while it is missing there. */
  readonly greeting: string | undefined;
  /** A value in the Compose file. */
  readonly mode: string;
  /** The content of a file that is mounted read-only. */
  readonly users: string;
  readonly versions: Readonly<Record<Service, number>>;
}

export const FIRST_EDITS: Edits = { greeting: "hi", mode: "a", users: "ann", versions: { web: 1, db: 1, cache: 1 } };

/** Returns the project's files by their names. @param firstPort the published port of the first of the services */
export function projectFiles(edits: Edits, firstPort: number): Readonly<Record<string, string>> {
  const base = (service: Service) => ({
    image: `twin-${service}:${edits.versions[service]}`,
    restart: "unless-stopped",
    ports: [`${firstPort + SERVICES.indexOf(service)}:80`],
  });
  const services = {
    web: {
      ...base("web"),
      environment: { GREETING: `\${GREETING:-default}`, PASSWORD: "development", MODE: edits.mode },
      volumes: ["static:/static", "./uploads:/uploads", "/anonymous", "./users:/users:ro"],
      depends_on: ["db"],
    },
    db: { ...base("db"), volumes: ["high:/var/db", "./app.db:/app.db"] },
    cache: base("cache"),
  };
  return {
    "compose.yaml": JSON.stringify({ services, volumes: { static: null, high: null } }),
    "compose.prod.yaml": JSON.stringify({ services: { web: { environment: { PASSWORD: "production" } } } }),
    ".env": edits.greeting === undefined ? "" : `GREETING=${edits.greeting}\n`,
    users: `${edits.users}\n`,
  };
}
