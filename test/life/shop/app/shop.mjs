// A shop that keeps its orders in PostgreSQL. It repeats no request, so that it hides no failure. With the version "broken", the server crashes.
// usage: shop.mjs serve|migrate|report
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { setTimeout as wait } from "node:timers/promises";
import pg from "pg";

const QUERY_LIMIT_MS = 20_000;
const version = readFileSync("version", "utf8").trim();
const password = readFileSync("/run/secrets/database-password", "utf8").trim();

const pool = new pg.Pool({
  host: "pg_db",
  user: "postgres",
  password,
  connectionTimeoutMillis: QUERY_LIMIT_MS,
  query_timeout: QUERY_LIMIT_MS,
});
pool.on("error", (error) => console.error(error.message));

/** PostgreSQL begins a new timeline when a standby becomes the primary. @returns the timeline in which the order was stored */
async function order(id) {
  const timeline = "left(pg_walfile_name(pg_current_wal_lsn()), 8) AS timeline";
  const { rows } = await pool.query(`INSERT INTO orders VALUES ($1) RETURNING ${timeline}`, [id]);
  return rows[0].timeline;
}

/** Runs the one statement of a job, which waits for a database that has no primary. */
async function insist(statement) {
  while (!(await pool.query(statement).catch(console.error))) await wait(1000);
  await pool.end();
}

const COMMANDS = {
  serve() {
    if (version === "broken") throw new Error("this version is broken");
    const server = createServer(async ({ method, url }, response) => {
      try {
        response.end(method === "POST" ? await order(url.slice("/orders/".length)) : version);
      } catch (error) {
        response.writeHead(500).end(error.message);
      }
    }).listen(8080);
    process.on("SIGTERM", () => server.close(() => process.exit()));
  },

  migrate: () =>
    insist("CREATE TABLE IF NOT EXISTS orders (id bigint); CREATE TABLE IF NOT EXISTS reports (ms bigint)"),

  report: () => insist(`INSERT INTO reports VALUES (${Date.now()})`),
};

await COMMANDS[process.argv[2]]();
