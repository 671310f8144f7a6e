// Stores each line that a client sends in SQLite, and answers after the commit. Its log is checkpointed all the time.
import { createServer } from "node:net";
import { createInterface } from "node:readline";
import { DatabaseSync } from "node:sqlite";

const database = new DatabaseSync("/mnt/app.db");
database.exec("PRAGMA journal_mode=WAL; PRAGMA wal_autocheckpoint=50; PRAGMA mmap_size=100000000");
database.exec("CREATE TABLE IF NOT EXISTS commits (id INTEGER PRIMARY KEY, data BLOB UNIQUE)");
const insert = database.prepare("INSERT INTO commits VALUES (?, randomblob(200))");
createServer((client) => {
  client.on("error", () => client.destroy());
  createInterface({ input: client }).on("line", (id) => {
    insert.run(Number(id));
    client.write("done\n");
  });
}).listen(7000);
