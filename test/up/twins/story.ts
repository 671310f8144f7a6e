/** Draws the habits of somebody who runs a project with Compose. The module is pure. */
import { randomNumbers } from "../../random-numbers.js";
import { type Edits, FIRST_EDITS, SERVICES, type Service } from "./project.js";

export const ALL_FILES = "-f compose.yaml -f compose.prod.yaml";

/** A command that both twins get, after their files have been edited. */
export interface Command {
  readonly edits: Edits;
  /** The words after `docker compose` or `tsctl`. */
  readonly line: string;
  /** What tsctl must say while it fails. Without it, tsctl must succeed. */
  readonly refusal?: RegExp;
}

export interface PowerCut {
  readonly hosts: readonly string[];
}

export interface Crash {
  readonly crashes: Service;
}

export type Step = Command | PowerCut | Crash;

interface Situation {
  readonly edits: Edits;
  /** A text that no earlier step has used. */
  readonly fresh: string;
  readonly pick: <Item>(items: readonly Item[]) => Item;
}

const command = (edits: Edits, words: string): Command => ({ edits, line: `${ALL_FILES} ${words}` });
const up = (edits: Edits): Command => command(edits, "up -d");

/** Each habit leaves the project deployed, and ends with the files that the next one begins with. */
const HABITS: readonly ((situation: Situation) => readonly Step[])[] = [
  ({ edits, fresh }) => [up({ ...edits, greeting: fresh })],
  ({ edits, fresh }) => [up({ ...edits, mode: fresh })],
  ({ edits, fresh }) => [up({ ...edits, users: fresh })],
  ({ edits, pick }) => {
    const service = pick(SERVICES);
    return [up({ ...edits, versions: { ...edits.versions, [service]: 3 - edits.versions[service] } })];
  },
  ({ edits, pick }) => [command(edits, `up -d --force-recreate ${pick(SERVICES)}`)],
  ({ edits, fresh }) => [command({ ...edits, greeting: fresh }, "restart web")],
  ({ edits, fresh, pick }) => afterEdit({ ...edits, users: fresh }, pick(["restart", "restart web"])),
  ({ edits, fresh }) => [command(edits, "stop web"), ...afterEdit({ ...edits, users: fresh }, "start web")],
  ({ edits, pick }) => [command(edits, `restart ${pick(SERVICES)}`)],
  ({ edits, pick }) => [command(edits, `stop ${pick(SERVICES)}`), pick([command(edits, "start"), up(edits)])],
  ({ edits }) => [command(edits, "stop"), { hosts: ["host1", "host2"] }, command(edits, "start")],
  ({ edits, fresh }) => [runOf(edits, fresh)],
  ({ edits, fresh }) => [command(edits, "stop web"), runOf(edits, fresh), up(edits)],
  ({ edits, fresh }) => [command(edits, "down"), runOf(edits, fresh), up(edits)],
  ({ edits }) => [command(edits, "down"), up(edits)],
  ({ edits }) => [{ ...up({ ...edits, greeting: undefined }), refusal: /GREETING/ }, up(edits)],
  ({ edits, pick }) => [
    ...pick([[], [command(edits, "down")]]),
    { edits, line: "up -d", refusal: /-f compose\.prod\.yaml/ },
    up(edits),
  ],
  ({ pick }) => [{ crashes: pick(SERVICES) }],
  ({ pick }) => [{ hosts: pick([["host1"], ["host2"], ["host1", "host2"]]) }],
];

/** Compose gives the edited file to the container. tsctl refuses, and its user does what it advises. */
function afterEdit(edits: Edits, words: string): readonly Command[] {
  return [{ ...command(edits, words), refusal: /would leave out your changes to \.\/users/ }, up(edits)];
}

function runOf(edits: Edits, row: string): Command {
  return command(edits, `run --rm -T web sh -c 'echo ${row} | tee -a /static/rows /uploads/rows'`);
}

/** Returns every habit once, in the order that the seed chooses. */
export function drawStory(seed: number): readonly Step[] {
  const random = randomNumbers(seed);
  const below = (limit: number) => Math.floor(random() * limit);
  const pick = <Item>(items: readonly Item[]): Item => items[below(items.length)]!;
  const left = [...HABITS];
  const steps: Step[] = [];
  while (left.length > 0) {
    const edits = steps.findLast((step) => "edits" in step)?.edits ?? FIRST_EDITS;
    const [habit] = left.splice(below(left.length), 1);
    steps.push(...habit!({ edits, fresh: `text${steps.length}`, pick }));
  }
  return steps;
}
