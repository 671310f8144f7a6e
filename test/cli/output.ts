import type { ExecutionContext } from "ava";
import type { Peer } from "./peer.js";
import { tsctl } from "./run.js";

/** Runs tsctl, asserts that it succeeds with nothing on standard error, and returns its output. */
export async function output(t: ExecutionContext<{ peer: Peer }>, ...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await tsctl(t.context.peer, ...args);
  t.is(stderr, "", args.join(" "));
  t.is(status, 0, args.join(" "));
  return stdout;
}
