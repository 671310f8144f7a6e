// Commits rows over a single connection, and prints the id of each that is acknowledged. It exits at the first failure.
// usage: writer.mjs postgres|sqlite ADDRESS PORT
import { connect } from "node:net";
import { createInterface } from "node:readline";
import { setTimeout as wait } from "node:timers/promises";
import pg from "pg";

const [kind, host, port] = process.argv.slice(2);

async function postgres() {
  const client = new pg.Client({ host, port: Number(port), user: "postgres" });
  await client.connect();
  return (id) => client.query("INSERT INTO commits VALUES ($1)", [id]);
}

function sqlite() {
  const socket = connect(Number(port), host);
  const answers = createInterface({ input: socket })[Symbol.asyncIterator]();
  return async (id) => {
    socket.write(`${id}\n`);
    if ((await answers.next()).done) throw new Error("the connection has ended");
  };
}

const commit = kind === "postgres" ? await postgres() : sqlite();
for (let id = 1; ; id++) {
  await commit(id);
  console.log(id);
  await wait(5);
}
