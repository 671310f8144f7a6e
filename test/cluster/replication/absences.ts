/** Follows which members are away, and who has taken them away. It asks the hosts' engines, and not tswarm. */
import { type ClientRequest, get } from "node:http";
import { createInterface } from "node:readline";

export interface MemberEvent {
  readonly atMs: number;
  readonly host: string;
  /** The service and the slot: "pg_db.1". */
  readonly member: string;
  /** "stopped" is a signal from tswarm. A member that ends without one, or loses power, is "lost". */
  readonly kind: "healthy" | "stopped" | "lost";
}

interface EngineEvent {
  readonly Action: string;
  readonly timeNano: number;
  readonly Actor: { readonly Attributes: Readonly<Record<string, string>> };
}

const KINDS: Readonly<Record<string, MemberEvent["kind"]>> = {
  "health_status: healthy": "healthy",
  kill: "stopped",
  die: "lost",
};

/** Returns the stops of a member that was up while another of its group was away. A member is away until it is healthy again. */
export function beyondBudget(events: readonly MemberEvent[], group: readonly string[]): readonly MemberEvent[] {
  const up = new Set<string>();
  return inOrder(events).filter(({ member, kind }) => {
    if (!group.includes(member)) return false;
    const isTooMany = kind === "stopped" && up.has(member) && up.size < group.length;
    if (kind === "healthy") up.add(member);
    else up.delete(member);
    return isTooMany;
  });
}

function inOrder(events: readonly MemberEvent[]): readonly MemberEvent[] {
  return [...events].sort((a, b) => a.atMs - b.atMs);
}

export class Absences {
  readonly events: MemberEvent[] = [];
  readonly #streams = new Map<string, ClientRequest>();

  /** Follows a host's engine until it ends. */
  async follow(host: string, socketPath: string): Promise<void> {
    const filters = { type: ["container"], event: ["health_status", "kill", "die"] };
    const path = `/events?filters=${encodeURIComponent(JSON.stringify(filters))}`;
    await new Promise<void>((resolve, reject) => {
      const stream = get({ socketPath, path, agent: false }, (response) => {
        createInterface({ input: response })
          .on("line", (line) => this.#note(host, JSON.parse(line) as EngineEvent))
          // The engine has lost power.
          .on("error", () => {});
        resolve();
      });
      this.#streams.set(host, stream.on("error", reject));
    });
  }

  /** Returns the hosts of the members that are up. */
  get up(): ReadonlyMap<string, string> {
    const last = new Map(inOrder(this.events).map((event) => [event.member, event]));
    return new Map([...last.values()].filter(({ kind }) => kind === "healthy").map((one) => [one.member, one.host]));
  }

  powerOff(host: string): void {
    this.#streams.get(host)?.destroy();
    for (const [member, place] of this.up) {
      if (place === host) this.events.push({ atMs: Date.now(), host, member, kind: "lost" });
    }
  }

  close(): void {
    for (const stream of this.#streams.values()) stream.destroy();
  }

  #note(host: string, { Action, timeNano, Actor }: EngineEvent): void {
    const member = Actor.Attributes["com.docker.swarm.task.name"]?.replace(/\.\w+$/, "");
    const kind = KINDS[Action];
    if (member && kind) this.events.push({ atMs: timeNano / 1e6, host, member, kind });
  }
}
