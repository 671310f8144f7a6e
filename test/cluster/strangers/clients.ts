/** Says with which commands the user of each client does each action. The module is pure. */
import type { Command } from "../story-parts.js";
import { describe, listOf, SERVICES, type ServiceName, type Wish } from "./services.js";
import type { Action } from "./story.js";

type Program = Command[0];
/** The commands of one action run side by side. A Compose file with the wish is in the current directory. */
type Commands = (wish: Wish, oldestRelease: number) => readonly Command[];
export type Client = Readonly<Record<Action, Commands>>;

/** @param leavesToolOpen whether the file lacks the list that was set by hand */
export function composeText(wish: Wish, leavesToolOpen: boolean): string {
  const written = leavesToolOpen ? { ...wish, isToolListed: false } : wish;
  const undo = wish.stack === "docker" ? { update_config: { failure_action: "rollback" } } : {};
  const services = SERVICES.map((name) => {
    const { replicas, labels, ...rest } = describe(name, written);
    return [name, { ...rest, deploy: { replicas, labels, ...undo } }];
  });
  return JSON.stringify({ version: "3.8", services: Object.fromEntries(services) });
}

function flags(flag: string, values: Readonly<Record<string, string>>): readonly string[] {
  return Object.entries(values).map(([key, value]) => `--${flag}=${key}=${value}`);
}

const createEach: Commands = (wish) =>
  SERVICES.map((name) => {
    const { image, replicas, environment, labels, ports } = describe(name, wish);
    return [
      "tsctl",
      ...["service", "create", "--no-resolve-image", `--name=${wish.stack}_${name}`, `--replicas=${replicas}`],
      ...["--update-failure-action=rollback", ...flags("env", environment), ...flags("label", labels)],
      ...ports.map(({ published, target, mode }) => `--publish=published=${published},target=${target},mode=${mode}`),
      image,
    ];
  });

const updateEach: Commands = (wish) =>
  SERVICES.map((name) => {
    const { environment, labels } = describe(name, wish);
    const changes = [...flags("env-add", environment), ...flags("label-add", labels)];
    return ["tsctl", "service", "update", ...changes, `${wish.stack}_${name}`];
  });

const each =
  (program: Program, line: string, names: readonly ServiceName[] = SERVICES): Commands =>
  ({ stack }) =>
    names.map((name) => [program, ...line.split(" "), `${stack}_${name}`]);
const one =
  (program: Program, line: string): Commands =>
  ({ stack }, oldest) => [[program, ...line.replace("STACK", stack).replace("OLDEST", String(oldest)).split(" ")]];
const scale =
  (program: Program, replicas?: number): Commands =>
  (wish) => [
    [
      program,
      "service",
      "scale",
      ...SERVICES.map((name) => `${wish.stack}_${name}=${replicas ?? describe(name, wish).replicas}`),
    ],
  ];

/** A client does with the commands of single services what it has none of its own for. */
function clientOf(program: Program, deploy: Commands, own: Partial<Client>): Client {
  const rollBack = each(program, "service rollback");
  return {
    create: deploy,
    update: deploy,
    "narrow the lists": deploy,
    "narrow the lists in a broken release": deploy,
    "add a login": deploy,
    "list clients by hand": each(program, `service update --label-add=tswarm.allow-from=${listOf(["office"])}`, [
      "tool",
    ]),
    "roll the stack back": rollBack,
    "roll back to the oldest release": rollBack,
    "roll the services back": rollBack,
    scale: scale(program),
    restart: each(program, program === "docker" ? "service update --force" : "service restart"),
    stop: scale(program, 0),
    start: scale(program),
    remove: each(program, "service rm"),
    rebalance: each("tsctl", "service rebalance", ["web"]),
    ...own,
  };
}

const UP = "up --pull=never --rollback-on-failure";
const DEPLOY = "stack deploy --resolve-image=never --compose-file=compose.yaml";
const WITH_RELEASES = {
  "roll the stack back": one("tsctl", "stack rollback --yes STACK"),
  "roll back to the oldest release": one("tsctl", "stack rollback --yes --to=OLDEST STACK"),
};

/** Each client has a stack of its name. */
export const CLIENTS: Readonly<Record<string, Client>> = {
  project: clientOf("tsctl", one("tsctl", UP), {
    ...WITH_RELEASES,
    scale: one("tsctl", UP),
    restart: one("tsctl", "restart"),
    stop: one("tsctl", "stop"),
    start: one("tsctl", "start"),
    remove: one("tsctl", "down"),
  }),
  stack: clientOf("tsctl", one("tsctl", `${DEPLOY} --rollback-on-failure STACK`), {
    ...WITH_RELEASES,
    remove: one("tsctl", "stack rm STACK"),
  }),
  service: clientOf("tsctl", updateEach, { create: createEach }),
  docker: clientOf("docker", one("docker", `${DEPLOY} STACK`), {}),
};
