// An application that writes to a database by one name, over one connection at a time, and reconnects after any error. It appends to FILE:
//   write ID BEGUN ENDED   for each acknowledged write, with times in ms since 1970
//   primary TIME           when a new connection has reached a PostgreSQL that is no standby
//   error TIME MESSAGE
// usage: PASSWORD=… writer.mjs postgres|etcd|mariadb|redis|redisUnpooled NAME FILE
import { spawn } from "node:child_process";
import { appendFileSync } from "node:fs";
import { Agent, request } from "node:http";
import { connect } from "node:net";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { json } from "node:stream/consumers";
import { setTimeout as wait } from "node:timers/promises";
import pg from "pg";

const [protocol, host, file] = process.argv.slice(2);
const MARIADB = resolve(import.meta.dirname, "../../../build/mariadb-client-core/usr/bin/mariadb");
const PAUSE_MS = 50;
/** A connection to a host without power stays silent, so every application needs such a limit. */
const TIMEOUT_MS = 2000;

const note = (...words) => appendFileSync(file, `${words.join(" ")}\n`);

/** Each opens a connection. Its `write` resolves when the database has acknowledged a row. */
const CLIENTS = {
  postgres() {
    const client = new pg.Client({ host, user: "postgres", password: process.env.PASSWORD, ssl: false });
    // The next query fails too.
    client.on("error", () => {});
    let isOpen = false;
    const write = async (id) => {
      if (!isOpen) {
        await client.connect();
        isOpen = true;
        const { rows } = await client.query("SELECT pg_is_in_recovery() AS standby");
        if (rows[0].standby) throw new Error("a standby");
        note("primary", Date.now());
      }
      await client.query("INSERT INTO writes VALUES ($1)", [id]);
    };
    return { write, close: () => client.connection.stream.destroy() };
  },

  etcd() {
    const agent = new Agent({ keepAlive: true });
    const write = async (id) => {
      const body = JSON.stringify({ key: btoa(id) });
      const response = await new Promise((answered, failed) => {
        request(`http://${host}:2379/v3/kv/put`, { method: "POST", agent }, answered).on("error", failed).end(body);
      });
      const answer = await json(response);
      if (!answer.header?.revision) throw new Error(answer.error);
    };
    return { write, close: () => agent.destroy() };
  },

  mariadb() {
    const flags = ["--no-defaults", "--unbuffered", "--skip-reconnect", "--skip-column-names", "--user=app"];
    const child = spawn(MARIADB, [...flags, `--host=${host}`, "app"], { env: { MYSQL_PWD: process.env.PASSWORD } });
    // It ends at the first error.
    const ask = dialogue(child.stdin, child.stdout);
    return { write: (id) => ask(`INSERT INTO writes VALUES (${id}); SELECT 1;`, "1"), close: () => child.kill() };
  },

  redis() {
    const socket = connect(6379, host);
    const ask = dialogue(socket, socket);
    return { write: (id) => ask(`SADD writes ${id}`, ":1"), close: () => socket.destroy() };
  },

  /** Each write has a connection of its own, so any task in the load balancer gets some. */
  redisUnpooled() {
    let client;
    const write = (id) => {
      client?.close();
      client = CLIENTS.redis();
      return client.write(id);
    };
    return { write, close: () => client.close() };
  },
};

/** Returns a function that sends a line, and fails unless the expected line comes back. */
function dialogue(requests, replies) {
  const lines = createInterface({ input: replies })[Symbol.asyncIterator]();
  requests.on("error", () => {});
  return async (line, expected) => {
    requests.write(`${line}\n`);
    const { value = "closed" } = await lines.next();
    if (value !== expected) throw new Error(value);
  };
}

/** An id is never used twice, so that no write hides the loss of an earlier one. */
let id = Date.now() * 1000;
for (;;) {
  const { write, close } = CLIENTS[protocol]();
  try {
    for (;;) {
      const begunMs = Date.now();
      const isLate = await Promise.race([write(++id), wait(TIMEOUT_MS, true)]);
      if (isLate) throw new Error("no answer");
      note("write", id, begunMs, Date.now());
      await wait(PAUSE_MS);
    }
  } catch (error) {
    note("error", Date.now(), JSON.stringify(error.message));
  }
  close();
  await wait(PAUSE_MS);
}
