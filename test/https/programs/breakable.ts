/**
 * A site on port 8000 that answers with its VERSION, or with the fault that a file in the folder FAULTS names. The file
 * is that of its TASK, or else that of its version. /health always works. Route checks are noted in the file "checks".
 * The port in OTHER_PORT, if any, always answers with the version.
 */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";

const { FAULTS = "", TASK = "", VERSION = "", OTHER_PORT } = process.env;

createServer(({ url, headers }, response) => {
  if (headers["user-agent"] === "tswarm-check") appendFileSync(join(FAULTS, "checks"), `${TASK} ${url}\n`);
  const file = [TASK, VERSION].map((name) => join(FAULTS, name)).find(existsSync);
  const fault = file && url !== "/health" ? readFileSync(file, "utf8") : "";
  if (fault === "hang") return;
  if (fault === "loop" || (fault === "login" && url !== "/login")) response.writeHead(302, { location: "/login" });
  else response.writeHead(fault === "login" ? 500 : Number(fault || 200));
  response.end(`${VERSION} `);
}).listen(8000);
if (OTHER_PORT) createServer((_, response) => response.end(`${VERSION} `)).listen(Number(OTHER_PORT));
process.once("SIGTERM", () => process.exit(0));
