/**
 * A site on port 8000 that answers with its VERSION, or with the fault that a file in the folder FAULTS names. The file
 * is that of its TASK, or else that of its version. /health always works. Route checks are noted in the file "checks".
 */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";

const { FAULTS = "", TASK = "", VERSION = "" } = process.env;

createServer(({ url, headers }, response) => {
  if (headers["user-agent"] === "tswarm-check") appendFileSync(join(FAULTS, "checks"), `${TASK} ${url}\n`);
  const file = [TASK, VERSION].map((name) => join(FAULTS, name)).find(existsSync);
  const fault = file && url !== "/health" ? readFileSync(file, "utf8") : "";
  if (fault === "hang") return;
  if (fault === "loop" || (fault === "login" && url !== "/login")) response.writeHead(302, { location: "/login" });
  else response.writeHead(fault === "login" ? 500 : Number(fault || 200));
  response.end(`${VERSION} `);
}).listen(8000);
process.once("SIGTERM", () => process.exit(0));
