/** Plays the steps of a working life, as docs/cluster.md and docs/replication.md tell an operator to. Each ends when the cluster is whole again. */
import { setTimeout as wait } from "node:timers/promises";
import { until } from "../../scripts/fabric/poll.js";
import { type SshHost, shutDown } from "../packaging/ssh-hosts.js";
import { deployDatabase, deployShop } from "./applications.js";
import type { Life } from "./life.js";
import type { Kind, Step } from "./sequence.js";

/** Longer than Patroni waits for its primary, and shorter than a problem must last for a message. */
const SHORT_LOSS_MS = 25_000;
/** docs/reference/notifications.md promises a message within 75 s of the time at which a fault is noticed. */
const MESSAGE_LIMIT_MS = 120_000;

type Play = (life: Life, host: SshHost, version: string) => Promise<void>;

const PLAYS: Readonly<Record<Kind, Play>> = {
  async deployment(life, _, version) {
    await life.type(deployShop(version));
    const sinceMs = Date.now();
    const pages = () => life.requests.filter((one) => one.kind === "page" && one.fromMs > sinceMs).slice(-9);
    await life.until(
      `the shop shows the version ${version}`,
      () => pages().filter(({ text }) => text === version).length === 9,
    );
  },

  async "deployment of the database"(life, _, version) {
    await life.type(deployDatabase(version));
    for (const host of life.hosts.all) await life.inMember(host, `sh -c '[ $VERSION = ${version} ]'`);
  },

  async "broken deployment"(life) {
    const fromMs = Date.now();
    const outcome = await life.type(deployShop("broken")).then(() => "it has succeeded", String);
    if (!/exit status 1\n.*roll(ed )?back/s.test(outcome)) throw new Error(`no rollback: ${outcome}`);
    // Only the service is rolled back, so the stack keeps a part of the release.
    const subjects = ["shop_web", "shop"];
    life.faults.push({ what: "a broken version", subjects, fromMs, toMs: Date.now(), isLasting: false });
  },

  async "crashing service"(life) {
    const fromMs = Date.now();
    await life.type("tsctl service create --detach --name worker -- sh -c 'exit 3'");
    await waitForMessage(life, "worker", fromMs);
    await life.type("tsctl service rm worker");
    life.faults.push({ what: "a crashing service", subjects: ["worker"], fromMs, toMs: Date.now(), isLasting: true });
  },

  drain: (life, host) => whileDrained(life, host, async () => {}),

  reboot: (life, host) =>
    whileDrained(life, host, async () => {
      const fromMs = Date.now();
      await shutDown(host);
      life.note(`  ${host.name} is off`);
      await life.hosts.boot(host);
      life.faults.push({ what: "a reboot", subjects: [host.name], fromMs, toMs: Date.now(), isLasting: false });
    }),

  "short power loss": (life, host) => losePower(life, host, false),
  "lasting power loss": (life, host) => losePower(life, host, true),
};

/** @param number it counts the steps, and is the version of what is deployed */
export async function play(life: Life, step: Step, number: number): Promise<void> {
  const host = await hostOf(life, step);
  const needsHost = /drain|reboot|power/.test(step.kind);
  const role = typeof step.host === "string" ? `, the ${step.host}` : "";
  life.note(`step ${number}: ${step.kind}${needsHost ? ` of ${host.name}${role}` : ""}`);
  await PLAYS[step.kind](life, host, String(number));
  await life.untilWhole();
}

async function hostOf(life: Life, { host }: Step): Promise<SshHost> {
  const { all } = life.hosts;
  if (typeof host === "number") return all[host]!;
  const hasRole = {
    leader: async ({ name }: SshHost) => (await life.type("tsctl node ls | grep Leader")).includes(name),
    primary: (one: SshHost) => life.inMember(one, "curl -f localhost:8008/primary").then(Boolean, () => false),
    gateway: (one: SshHost) => life.runs(one, "shop_gateway"),
  }[host];
  for (const one of all) if (await hasRole(one)) return one;
  throw new Error(`no host is the ${host}`);
}

async function whileDrained(life: Life, host: SshHost, work: () => Promise<void>): Promise<void> {
  const fromMs = Date.now();
  const hasGateway = await life.runs(host, "shop_gateway");
  await life.type(`tsctl node update --availability drain ${host.name}`);
  await life.until(`${host.name} runs no container`, async () => (await host.bed.run("docker ps --quiet")) === "");
  const span = { fromMs, toMs: Date.now() };
  life.drains.push(span);
  if (hasGateway) life.gatewayMoves.push(span);
  life.note(`  ${host.name} is empty`);
  await work();
  await life.type(`tsctl node update --availability active ${host.name}`);
}

async function losePower(life: Life, host: SshHost, isLasting: boolean): Promise<void> {
  const fromMs = Date.now();
  await life.hosts.cutPower(host);
  await (isLasting ? waitForMessage(life, host.name, fromMs) : wait(SHORT_LOSS_MS));
  life.note(`  ${host.name} boots`);
  await life.hosts.boot(host);
  await life.untilWhole();
  const span = { fromMs, toMs: Date.now() };
  life.powerLosses.push(span);
  life.faults.push({ ...span, what: "a power loss", subjects: [host.name, "pg_db", "pg_etcd"], isLasting });
}

/** Lets a fault last until its message has come, or is overdue. The judge of the messages names one that is missing. */
async function waitForMessage(life: Life, subject: string, sinceMs: number): Promise<void> {
  const hasCome = () =>
    life.notices.some((one) => one.status === "firing" && one.subject.name === subject && one.arrivedMs > sinceMs);
  await until(`a message about ${subject}`, hasCome, { limitMs: MESSAGE_LIMIT_MS }).catch((error: Error) =>
    life.note(`  ${error.message}`),
  );
}
