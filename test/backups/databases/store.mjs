// A server whose data is the file "rows" in the folder that it is given. It notes its network there, and saves a mark when it is asked to stop.
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { networkInterfaces } from "node:os";

const [data, journal, socket] = process.argv.slice(2);
if (existsSync(`${data}/needs-journal`) && !existsSync(`${journal}/entries`)) {
  console.error("the journal is missing");
  process.exit(3);
}
if (!existsSync(`${data}/interfaces`)) writeFileSync(`${data}/interfaces`, Object.keys(networkInterfaces()).join());
writeFileSync(`${journal}/entries`, "started\n", { flag: "a" });
createServer((client) => client.end()).listen(7000);
rmSync(socket, { force: true });
createServer((client) => client.end()).listen(socket);
process.on("SIGTERM", () => {
  writeFileSync(`${data}/stopped`, "");
  process.exit(existsSync(`${data}/fails-to-stop`) ? 5 : 0);
});
