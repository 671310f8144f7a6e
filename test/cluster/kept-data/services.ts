/** Four services as people write them, with no label and no constraint. Each keeps rows in another kind of place. */
import { makeImage } from "../../../scripts/fabric/image.js";
import { postgresImage, program } from "../../https/application/images.js";
import type { ServiceName } from "./story.js";

export interface StoryService {
  readonly image: string;
  readonly environment: Readonly<Record<string, string>>;
  /** @param folder a directory that each host has on its own disk */
  mount(folder: string): { readonly source: string; readonly target: string } | undefined;
  /** Returns the command that stores a row, and then prints all rows. */
  addRow(row: string): readonly string[];
}

/** Like most programs, it does not close its database when it is stopped, so the last commits stay in the log. */
const LEDGER = `const db = new (require("node:sqlite").DatabaseSync)("/app.db");
db.exec("PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS rows (text)");
require("node:http").createServer((request, response) => {
  db.prepare("INSERT INTO rows VALUES (?)").run(request.url.slice(1));
  response.end(db.prepare("SELECT text FROM rows").all().map(({ text }) => text).join("\\n"));
}).listen(80);
`;

const addToFile = (row: string): readonly string[] => [
  ...["sh", "-c", `echo ${row} >>/files/rows && sync /files/rows && cat /files/rows`],
];

export const STORY_SERVICES: Readonly<Record<ServiceName, StoryService>> = {
  db: {
    image: "postgres:15",
    environment: { POSTGRES_PASSWORD: "example" },
    mount: () => undefined,
    addRow: (row) => [
      ...[
        "psql",
        "-U",
        "postgres",
        "-qAt",
        "-v",
        "ON_ERROR_STOP=1",
        "-c",
        "CREATE TABLE IF NOT EXISTS rows (text text)",
      ],
      ...["-c", `INSERT INTO rows VALUES ('${row}')`, "-c", "SELECT text FROM rows"],
    ],
  },
  uploads: {
    image: "files:1",
    environment: {},
    mount: () => ({ source: "uploads", target: "/files" }),
    addRow: addToFile,
  },
  notes: {
    image: "files:1",
    environment: {},
    mount: (folder) => ({ source: `${folder}/notes`, target: "/files" }),
    addRow: addToFile,
  },
  ledger: {
    image: "ledger:1",
    environment: {},
    mount: (folder) => ({ source: `${folder}/app.db`, target: "/app.db" }),
    addRow: (row) => ["wget", "-qO-", `http://127.0.0.1/${row}`],
  },
};

export function storyImages(): readonly Buffer[] {
  const files = { ...program("/bin/node", process.execPath), "/ledger.js": LEDGER };
  return [
    postgresImage("postgres:15"),
    makeImage(
      { tags: ["files:1"], config: { Cmd: ["sleep", "86400"], StopSignal: "SIGKILL" } },
      { tags: ["ledger:1"], files, config: { Cmd: ["node", "/ledger.js"], StopSignal: "SIGKILL" } },
    ),
  ];
}
