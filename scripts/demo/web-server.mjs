// The web server of the demo. It responds with the name of its task and the client's address.
import { createServer } from "node:http";
import { hostname } from "node:os";

const { TASK_NAME: name = hostname(), VERSION: version } = process.env;
createServer((request, response) => {
  if (version === "broken") response.statusCode = 500;
  response.setHeader("connection", "close");
  // Real answers are larger than one packet.
  response.setHeader("padding", "x".repeat(2000));
  const client = request.socket.remoteAddress?.replace(/^::ffff:/, "");
  response.end(`${[name, client, ...(version ? [version] : [])].join(" ")}\n`);
}).listen(80, "0.0.0.0");

// On SIGTERM it still completes the requests in flight.
process.once("SIGTERM", () => setTimeout(() => process.exit(0), 500));
