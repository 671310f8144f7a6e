/** Chooses among several managers the first one that has a leader, whichever way leads to them. */
import type { ClientHttp2Session } from "node:http2";

/** The time that a host has for each step, while another one remains to be tried. */
const NEXT_HOST_MS = 5000;

export interface Choice<Host> {
  readonly hosts: readonly Host[];
  /** The host whose connection has just ended, which is tried last. */
  readonly previous: Host | undefined;
  /** The time that the last host has for each step. */
  readonly timeoutMs: number;
  nameOf(host: Host): string;
  /** @returns the session, or a line that names the host and says why there is none */
  connect(host: Host, timeoutMs: number): Promise<ClientHttp2Session | string>;
  /** Returns why the manager cannot change the cluster; "" when it can. */
  problemOf(session: ClientHttp2Session, timeoutMs: number): Promise<string>;
  /** Gets a line for each host that was passed over. */
  readonly onSkip?: ((line: string) => void) | undefined;
}

export interface Reached<Host> {
  readonly host: Host;
  readonly session: ClientHttp2Session;
}

/** Only connects, so no request of the caller is ever sent twice. @returns the manager, or why none answers */
export async function chooseManager<Host>(choice: Choice<Host>): Promise<Reached<Host> | string> {
  const first = choice.previous ? choice.hosts.indexOf(choice.previous) + 1 : 0;
  const hosts = [...choice.hosts.slice(first), ...choice.hosts.slice(0, first)];
  const problems: string[] = [];
  let withoutLeader: Reached<Host> | undefined;
  for (const host of hosts) {
    const timeoutMs = host === hosts.at(-1) && !withoutLeader ? choice.timeoutMs : NEXT_HOST_MS;
    const session = await choice.connect(host, timeoutMs).catch((error: unknown) => {
      withoutLeader?.session.close();
      throw error;
    });
    if (typeof session === "string") {
      problems.push(session);
      continue;
    }
    const problem = hosts.length > 1 ? await choice.problemOf(session, timeoutMs) : "";
    if (problem === "") {
      withoutLeader?.session.close();
      for (const line of problems)
        choice.onSkip?.(
          `continuing with the manager ${choice.nameOf(host)}, because tsctl cannot use the host ${line}`,
        );
      return { host, session };
    }
    problems.push(`${choice.nameOf(host)}: ${problem}`);
    if (withoutLeader) session.close();
    withoutLeader ??= { host, session };
  }
  // A manager without a leader can still show its last state, or be unlocked.
  return withoutLeader ?? `${hosts.length > 1 ? "no manager answers; " : ""}${[...new Set(problems)].join("; ")}`;
}
