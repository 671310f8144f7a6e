/** Each command of tsctl is a step of the story, or is listed here with the reason why it is not. */
import test from "ava";
import { commandsFrom, isRunnable, pathOf, TSCTL } from "../../../scripts/manual/tsctl-commands.js";
import { CLIENTS } from "./clients.js";
import { FIRST_RESTRICTIONS, type Wish } from "./services.js";
import { drawStory } from "./story.js";

const NOT_PLAYED: Readonly<Record<string, string>> = {
  "it only reads": `ps, logs, env ls, env get, config, config ls, config inspect, port, why, top, net ls, net check, net capture,
    net members, net gateway, net inspect, doctor, dashboard token ls, events, notify ls, silence ls, debug raft, debug wal,
    debug snapshot, service ls, service ps, service inspect, service logs, service plan, service history, stack diff,
    stack history, stack config, stack ls, stack services, stack ps, stack logs, ingress ls, ingress inspect, ingress logs,
    ingress policy ls, ingress ca, ingress convert, volume ls, volume inspect, volume backups, backup ls, backup files,
    backup fetch, backup verify, secret ls, secret inspect, task ls, task inspect, task logs, task stats, task top, job ls,
    job runs, job logs, job cronjob-labels, network ls, network inspect, image ls, backup-target ls, backup-target inspect,
    backup-target backups, node ls, node ps, node inspect, context ls, context show, info, cluster ls, cluster inspect,
    migrate check, migrate status, version, completion bash, completion zsh, completion fish, completion names`,
  "it changes no service, port or route": `exec, cp, pull, build, env set, env import, env rm, config create, config rm,
    dashboard token create, dashboard token rm, notify add, notify test, notify rm, silence add, silence rm, debug transfer,
    volume create, volume backup, volume pin, volume release, volume rm, backup, backup create, secret create, secret rm,
    task exec, network create, network rm, image push, image rm, image prune, backup-target create, backup-target update,
    backup-target rm, node promote, node demote, context create, context update, context use, context rm, join-token, update, ca,
    unlock, unlock-key, cluster update, cluster unlock, cluster client-certificate, cluster rotate-network-keys,
    cluster unlock-key, docker-context`,
  "it asks to open a way": "port-forward, dashboard",
  "it starts, stops or moves tasks, and leaves the restrictions of their service as they are": `run, kill, volume move, volume restore,
    task promote, job run, job stop, job pause, job resume, node retire, node rm`,
  "the story's routes have no policy": "ingress policy, ingress policy set, ingress policy rm",
  "it needs other hosts, another release or another cluster": `setup, upgrade, init, join, leave, cluster leave, migrate host,
    migrate back, backup restore, recovery release`,
};

const WISH: Wish = {
  ...FIRST_RESTRICTIONS,
  stack: "shop",
  firstPort: 8000,
  version: 1,
  revision: 1,
  replicas: 1,
  isBroken: false,
};

test("each command is played, or has a reason why it is not", (t) => {
  const played = drawStory(1)
    .flatMap((step) => {
      if (step.kind === "action") return Object.values(CLIENTS).flatMap((client) => client[step.action](WISH, 1));
      return step.kind === "command" ? [step.command] : [];
    })
    .map((words) => `${words.join(" ")} `);
  const others = commandsFrom(TSCTL)
    .filter(isRunnable)
    .map(pathOf)
    .filter((path) => !played.some((line) => line.startsWith(`${path} `)));
  const listed = Object.values(NOT_PLAYED).flatMap((names) => names.split(/,\s+/).map((name) => `tsctl ${name}`));
  t.deepEqual(others.toSorted(), listed.toSorted());
});
