/** Follows the commands that `tsctl why` prints, as a user does who trusts them. */
import { systemClock as clock } from "../../../src/async/clock.js";
import type { SimulatedCluster } from "./cluster.js";
import { type Judge, nameIn } from "./judge.js";
import { BROKEN, type Name, type Recovery } from "./story.js";
import type { User } from "./user.js";

export interface ShownProblem {
  readonly kind: string;
  readonly severity: string;
  readonly subject: { readonly kind: string; readonly name: string };
  readonly summary: string;
  readonly cause: string;
  readonly command: string;
}

const ROUNDS = 12;
const SETTLE_MS = 15_000;
const DEPLOYS = /^(up|stack deploy|service create)\b/;
/** These commands change nothing. */
const LOOKS = /^(why|events|net|(\S+ )?(ls|ps|logs|inspect|status))\b/;
/** A command with a word such as NODE cannot be typed as it is. */
const PLACEHOLDER = /(^| )[A-Z]{3,}( |$)/;
/** A removal that a cause offers is followed like a command. */
const OFFERED_REMOVAL = /tsctl volume rm [^"]+/g;
/** For a volume that waits because it has several copies, the user names the host to which they have moved it. */
const CHOICE_OF_COPY = /^volume pin \S+ --node NODE$/;
const OFFERED_CHOICE = /tsctl volume pin \S+ --node NODE/g;

export class Follower {
  /** The applications that the user has released. */
  readonly released = new Set<Name>();

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly user: User,
    private readonly judge: Judge,
    private readonly habits: Pick<Recovery, "released" | "stumbles">,
  ) {}

  /** Follows each command once. @returns the problems that are left when `why` has no other command */
  async followAll(): Promise<readonly ShownProblem[]> {
    const followed = new Set<string>();
    for (let round = 1; ; round++) {
      const problems = await this.#why();
      const steps = problems.flatMap((problem) => commandsOf(problem).map((command) => ({ problem, command })));
      const fresh = steps.filter(({ problem, command }) => !followed.has(`${problem.subject.name} ${command}`));
      if (fresh.length === 0 || round > ROUNDS) return problems;
      for (const { problem, command } of fresh) {
        followed.add(`${problem.subject.name} ${command}`);
        await this.#follow(problem, command);
        if (this.judge.violations.length > 0) return [];
      }
      await clock.pause(SETTLE_MS);
    }
  }

  async #why(): Promise<readonly ShownProblem[]> {
    const { output } = await this.cluster.run(["why", "--format", "json"]);
    // Warnings follow the list.
    const problems = JSON.parse(/^\[(\]|[\s\S]*^\])/m.exec(output)?.[0] ?? output) as ShownProblem[];
    const lines = problems.map((one) => `    | ${problemText(one)}: ${one.summary}; ${one.cause}`);
    this.judge.note(["tsctl why", ...lines].join("\n"));
    return problems;
  }

  async #follow({ kind, subject }: ShownProblem, command: string): Promise<void> {
    const { judge, user } = this;
    const name = nameIn(subject.name) ?? nameIn(command);
    judge.follows(`tsctl ${command}`);
    judge.write();
    if (name && (DEPLOYS.test(command) || (kind === "held-after-recovery" && command.startsWith("service update")))) {
      const isGivenUp =
        kind === "held-after-recovery" && (this.habits.released?.includes(name) || user.removed.has(name));
      this.#decide(name, isGivenUp ? "release" : "deployment");
      if (this.habits.stumbles && kind === "held-after-recovery" && !isGivenUp)
        await user.run(await user.deployment(name, { version: BROKEN }));
      await user.run(isGivenUp ? ["recovery", "release", name] : await user.deployment(name));
      // Not every update ends a hold. The settings are the newest now, so the release that `why` offers opens nothing.
      if (name === "solo" && !isGivenUp && (await this.#why()).some((one) => isHoldOf(one, name)))
        await user.run(["recovery", "release", name]);
    } else if (name && CHOICE_OF_COPY.test(command)) {
      await user.run(command.replace("NODE", user.holders.get(name)!).split(" "));
    } else if (!PLACEHOLDER.test(command)) {
      if (name && command.startsWith("volume pin")) this.#decide(name, "volume");
      if (name && command.startsWith("recovery release")) this.#decide(name, "release");
      if (name && command.includes("--publish-rm")) user.edit(name, { port: "none" });
      await user.run(command.match(/'[^']*'|\S+/g)!.map((word) => word.replace(/^'(.*)'$/, "$1")));
    }
    await judge.checkCopies();
  }

  #decide(name: Name, what: Parameters<Judge["decides"]>[1]): void {
    if (what === "release") this.released.add(name);
    this.judge.decides(name, what);
  }
}

function isHoldOf({ kind, subject }: ShownProblem, name: Name): boolean {
  return kind === "held-after-recovery" && subject.name === name;
}

export function problemText({ kind, subject, command }: ShownProblem): string {
  return `${kind} of ${subject.kind} ${subject.name} (${command})`;
}

/** Lists the commands without the word tsctl. What `why` says of a node that is late, the user knows better. */
function commandsOf({ kind, subject, command, cause }: ShownProblem): readonly string[] {
  if (subject.kind === "node") return [];
  return [...command.split(" && "), ...(cause.match(kind === "tasks-held" ? OFFERED_CHOICE : OFFERED_REMOVAL) ?? [])]
    .flatMap((line) => /^tsctl (.*)/.exec(line)?.[1] ?? [])
    .filter((line) => !LOOKS.test(line));
}
