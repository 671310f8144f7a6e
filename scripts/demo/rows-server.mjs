// The demo's database: it keeps rows in a file. POST adds the request's body as a row, and every response has all rows.
// usage: rows-server.mjs FOLDER
import { appendFileSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";

const file = join(process.argv[2], "rows");
appendFileSync(file, "");
createServer(async (request, response) => {
  if (request.method === "POST") appendFileSync(file, `${await text(request)}\n`);
  response.setHeader("connection", "close");
  response.end(readFileSync(file));
}).listen(80, "0.0.0.0");
