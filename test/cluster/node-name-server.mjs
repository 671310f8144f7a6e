// Answers everything that it receives with the name of its node, and keeps the connection open.
import { createServer } from "node:net";

createServer((socket) => {
  socket.on("data", () => socket.write(process.env.NODE_NAME)).on("error", () => {});
}).listen(80, "0.0.0.0");
process.once("SIGTERM", () => process.exit(0));
