/** The workloads of the demo's web service: containers of an image that is built on the spot, or processes where no engine can run. */
import { join, resolve } from "node:path";
import { makeImage } from "../fabric/image.js";

/** The folder of the programs, which are plain JavaScript and need no build. */
export const PROGRAMS = resolve(import.meta.dirname, "../../../scripts/demo");
export const SERVER = [process.execPath, join(PROGRAMS, "web-server.mjs")];

/** A process mounts its volume over a folder that the host has. */
const ROWS_FOLDER = "/var/local";

export interface Workload {
  readonly noun: "container" | "process";
  readonly plural: string;
  /** The arguments of `tsctl service create` for the first version. */
  readonly first: readonly string[];
  /** The arguments of `tsctl service update` for the second version. */
  readonly second: readonly string[];
  /** The arguments of `tsctl service create` for an idle client, in which commands are run later. */
  readonly client: readonly string[];
  /** The arguments of `tsctl service create` for the service that keeps rows in the volume "rows". */
  readonly rows: readonly string[];
}

export const CONTAINERS: Workload = {
  noun: "container",
  plural: "containers",
  first: ["--image", "web:1"],
  second: ["--image", "web:2"],
  client: ["--image", "busybox:1", "--", "sleep", "infinity"],
  rows: ["--mount", "source=rows,target=/data", "--image", "rows:1"],
};

export const PROCESSES: Workload = {
  noun: "process",
  plural: "processes",
  first: ["--env", "VERSION=1", "--", ...SERVER],
  second: ["--env-add", "VERSION=2"],
  client: ["--", "sleep", "infinity"],
  rows: [
    "--mount",
    `source=rows,target=${ROWS_FOLDER}`,
    "--",
    process.execPath,
    join(PROGRAMS, "rows-server.mjs"),
    ROWS_FOLDER,
  ],
};

/** On SIGTERM it still completes the requests in flight. */
const SERVE = `#!/bin/sh
trap 'sleep 1; exit' TERM
httpd -f -p 0.0.0.0:80 -h /www &
wait
`;
/** A CGI script for busybox httpd. It responds with the name of the container, the client's address and the version of the image. */
const ANSWER = `#!/bin/sh
[ "$VERSION" != broken ] || printf 'Status: 500 Internal Server Error\\r\\n'
printf 'Content-Type: text/plain\\r\\nPadding: %02000d\\r\\n\\r\\n%s\\n' 0 "$TASK_NAME $REMOTE_ADDR $VERSION"
`;

/** A CGI script that behaves as rows-server.mjs does. */
const ROWS = `#!/bin/sh
touch /data/rows
[ "$REQUEST_METHOD" != POST ] || { head -c "$CONTENT_LENGTH"; echo; } >>/data/rows
printf 'Content-Type: text/plain\\r\\n\\r\\n'
cat /data/rows
`;

/** Builds the images of both versions of the web server, and that of the service with a volume. */
export function demoImages(): readonly Buffer[] {
  const server = ["1", "2"].map((version) =>
    makeImage({
      tags: [`web:${version}`],
      files: { "/bin/serve": SERVE, "/www/cgi-bin/index.cgi": ANSWER },
      config: {
        Cmd: ["serve"],
        Env: [`VERSION=${version}`],
        ExposedPorts: { "80/tcp": {} },
      },
    }),
  );
  const rows = makeImage({
    tags: ["rows:1"],
    files: { "/bin/serve": SERVE, "/www/cgi-bin/index.cgi": ROWS },
    config: { Cmd: ["serve"] },
  });
  return [makeImage({ tags: ["busybox:1"] }), ...server, rows];
}
