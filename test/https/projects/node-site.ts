/** The most common project: it builds one replica of a server, and has two labels. */
import { makeImage } from "../../../scripts/fabric/image.js";
import { program } from "../application/images.js";
import { composeFile, type Files, PORT, type Project } from "./project.js";

/** With "crash", the program lacks a module. A number is the status of all its answers. */
export type Fault = "crash" | 500 | 404 | 403;

export function nodeImage(): Buffer {
  return makeImage({ tags: ["node:1"], files: program("/bin/node", process.execPath) });
}

/**
 * Returns the files of a version. It answers what a `KeepAliveLoad` expects, and makes no allowance for updates: it
 * drops its connections on SIGTERM.
 * @param mailUrl the address that it calls for each wrong answer
 * @param startMs how long it takes to listen
 */
export function nodeSite({ labels }: Project, version: number, fault?: Fault, mailUrl?: string, startMs = 0): Files {
  const mail = mailUrl === undefined ? "" : `http.get("${mailUrl}", (mail) => mail.resume()); `;
  const answer =
    typeof fault === "number"
      ? `${mail}response.writeHead(${fault}).end();`
      : `response.end(JSON.stringify({ version: "${version}", bodyBytes: body.length }));`;
  const server = `Error.stackTraceLimit = 50;
const http = require("node:http");
require("./routes.js");
process.on("SIGTERM", () => process.exit(0));
const server = http.createServer(async (request, response) => {
  const body = await require("node:stream/consumers").buffer(request);
  ${answer}
});
setTimeout(() => server.listen(${PORT}, () => console.log("version ${version} listens")), ${startMs});
`;
  return {
    ...composeFile({ web: { build: ".", deploy: { labels } } }),
    Dockerfile: 'FROM node:1\nCOPY *.js /app/\nCMD ["node", "/app/server.js"]\n',
    "server.js": server,
    "routes.js": 'require("./cart.js");\n',
    "cart.js": fault === "crash" ? 'require("left-pad");\n' : "",
  };
}

/** Returns the files of a version that writes to a volume, so that its old task always stops first. */
export function uploadsSite(project: Project, version: number, startMs: number, fault?: Fault): Files {
  const web = { build: ".", volumes: ["uploads:/uploads"], deploy: { labels: project.labels } };
  return {
    ...nodeSite(project, version, fault, undefined, startMs),
    ...composeFile({ web }, { volumes: { uploads: {} } }),
  };
}
