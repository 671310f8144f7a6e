/** Names the files in HAProxy's folder. This module is pure. */
import { HaproxyError } from "./haproxy-error.js";

/** The file, in HAProxy's folder, to which its standard output and error are appended. */
export const HAPROXY_OUTPUT = "haproxy.log";
export const MAP_NAMES = [
  "services",
  "trusted",
  "senders",
  "challenges",
  "node",
  "clients",
  "shares",
  "routes",
] as const;
export type MapName = (typeof MAP_NAMES)[number];

/** The path of a socket has at most 107 bytes, and HAProxy appends its process id and ".tmp" while it binds one. */
const FOLDER = /^\/[\w./-]{1,79}$/;

export interface Paths {
  readonly folder: string;
  readonly config: string;
  /** A folder with a file for each backend, so that a task's change rewrites one small file. */
  readonly backends: string;
  readonly certificates: string;
  readonly certificateList: string;
  readonly placeholder: string;
  /** A copy of the host's root certificates. */
  readonly roots: string;
  readonly maps: Readonly<Record<MapName, string>>;
  readonly output: string;
  readonly accessScript: string;
  readonly pauseScript: string;
  /** A folder with the symbolic links of the gates: see hold.ts. */
  readonly gates: string;
  /** The agent listens there. */
  readonly passwordSocket: string;
  /** The only folder in which HAProxy can write. */
  readonly sockets: string;
  readonly masterSocket: string;
  readonly workerSocket: string;
}

/** @throws HaproxyError for a folder whose name HAProxy would misread */
export function pathsOf(folder: string): Paths {
  if (!FOLDER.test(folder)) {
    const form = "an absolute path of up to 80 letters, digits and . _ - /";
    throw new HaproxyError(`HAProxy's folder ${JSON.stringify(folder)} is not ${form}`);
  }
  return {
    folder,
    config: `${folder}/haproxy.cfg`,
    backends: `${folder}/backends`,
    certificates: `${folder}/certificates`,
    certificateList: `${folder}/certificates.list`,
    placeholder: `${folder}/placeholder.pem`,
    roots: `${folder}/roots.pem`,
    maps: Object.fromEntries(MAP_NAMES.map((name) => [name, `${folder}/${name}.map`])) as Record<MapName, string>,
    output: `${folder}/${HAPROXY_OUTPUT}`,
    accessScript: `${folder}/access.lua`,
    pauseScript: `${folder}/pause.lua`,
    gates: `${folder}/gates`,
    passwordSocket: `${folder}/passwords`,
    sockets: `${folder}/sockets`,
    masterSocket: `${folder}/sockets/master`,
    workerSocket: `${folder}/sockets/admin`,
  };
}
