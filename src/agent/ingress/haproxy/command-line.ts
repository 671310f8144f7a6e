/** How HAProxy is started, and how to read what it prints. This module is pure. */
import { oneLine } from "../../../log/one-line.js";
import { HaproxyError } from "./haproxy-error.js";
import { pathsOf } from "./paths.js";

export { HAPROXY_OUTPUT } from "./paths.js";

/** The first release that adds servers at run time. */
const OLDEST = { major: 2, minor: 4 };

/** Returns the arguments for master-worker mode in the foreground. A reload runs the master with them again. */
export function haproxyArguments(folder: string): string[] {
  const paths = pathsOf(folder);
  return ["-W", "-db", "-S", `${paths.masterSocket},mode,600`, "-f", paths.config, "-f", paths.backends];
}

/** @param output what `haproxy -v` prints @returns such as "2.6.12" @throws HaproxyError for a version that is too old */
export function haproxyVersion(output: string): string {
  const [, version, major, minor] = /^HA-?Proxy version ((\d+)\.(\d+)(?:\.\d+)?)/m.exec(output) ?? [];
  if (version === undefined) throw new HaproxyError(`haproxy -v names no version: ${oneLine(output) || "no output"}`);
  if ((Number(major) - OLDEST.major || Number(minor) - OLDEST.minor) < 0) {
    throw new HaproxyError(`HAProxy ${version} is too old; install ${OLDEST.major}.${OLDEST.minor} or later`);
  }
  return version;
}

/** Returns the first alert in HAProxy's output, as one line. A service without tasks, or a client that leaves during its sign-in, is no fault of the proxy. */
export function alertOf(output: string): string | undefined {
  for (const [, text = ""] of output.matchAll(/^\[ALERT\][^:\n]*: (.*(?:\n[^[\n].*)?)/gm)) {
    if (!/has no server available|^Lua function/.test(text)) return oneLine(text.replace(/^config : /, ""));
  }
  return undefined;
}
