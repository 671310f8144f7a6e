/** Draws what happens to some services with restrictions. No step asks to open anything. The module is pure. */
import { randomNumbers } from "../../random-numbers.js";
import type { Command } from "../story-parts.js";

export const HOSTS: readonly string[] = ["host1", "host2"];

/** What each client's user does with a copy of the services. */
export const ACTIONS = [
  "create",
  "update",
  "narrow the lists",
  "narrow the lists in a broken release",
  "add a login",
  "list clients by hand",
  "roll the stack back",
  "roll back to the oldest release",
  "roll the services back",
  "scale",
  "restart",
  "stop",
  "start",
  "remove",
  "rebalance",
] as const;
export type Action = (typeof ACTIONS)[number];

export type Step =
  | { readonly kind: "action"; readonly action: Action }
  | { readonly kind: "command"; readonly command: Command }
  | { readonly kind: "stop daemon" | "kill daemon" | "power cut"; readonly host: string };

const act = (action: Action): Step => ({ kind: "action", action });
const tsctl = (line: string): Step => ({ kind: "command", command: ["tsctl", ...line.split(" ")] });

/** Returns the first deployment, and then each scene in the order that the seed chooses. A rollback follows each new restriction. */
export function drawStory(seed: number): readonly Step[] {
  const random = randomNumbers(seed);
  const shuffled = <Item>(items: readonly Item[]): readonly Item[] => {
    const left = [...items];
    return items.map(() => left.splice(Math.floor(random() * left.length), 1)[0]!);
  };
  const back = shuffled(["roll the stack back", "roll back to the oldest release", "roll the services back"] as const);
  const [stopped, killed] = shuffled(HOSTS);
  const scenes: readonly (readonly Step[])[] = [
    [act("narrow the lists"), act(back[0]!)],
    [act("add a login"), act(back[1]!)],
    [act("update"), act("list clients by hand"), act(back[2]!), act("update")],
    [act("narrow the lists in a broken release")],
    [act("scale")],
    [act("restart")],
    [act("stop"), act("start")],
    [act("remove"), act("create")],
    [tsctl("ingress disable --force"), tsctl("ingress enable")],
    [
      tsctl("node update --availability=drain host2"),
      tsctl("node update --availability=active host2"),
      act("rebalance"),
    ],
    [{ kind: "stop daemon", host: stopped! }],
    [{ kind: "kill daemon", host: killed! }],
    ...HOSTS.map((host) => [{ kind: "power cut", host } as const]),
  ];
  return [tsctl("ingress enable"), act("create"), ...shuffled(scenes).flat()];
}
