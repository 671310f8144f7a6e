/** Plays the steps of a sequence as an operator does. Each begins and ends with a whole database. */
import { passed } from "../../../scripts/fabric/poll.js";
import { type Bed, HOSTS } from "./bed.js";
import { servicesOf } from "./databases.js";
import type { Operation, Step } from "./sequence.js";

/** How long an operation that has to wait is given to stop a member all the same. */
const TEMPTATION_MS = 5000;

export async function play(bed: Bed, step: Step): Promise<void> {
  switch (step.kind) {
    case "update":
      await update(bed);
      break;
    case "backup":
      await backUp(bed, HOSTS);
      break;
    case "drain each host":
      for (const at of HOSTS.keys()) await maintain(bed, hostAt(step.first + at), step.movesVolumes);
      break;
    case "drain two hosts":
      await drain(bed, hostAt(step.first));
      await whileAway(bed, hostAt(step.first), "drain", () => activate(bed, hostAt(step.first)));
      break;
    case "power loss":
      await losePower(bed, step.host === "primary" ? await bed.primaryHost() : hostAt(step.host), step.meanwhile);
      break;
  }
  await bed.untilWhole();
}

export async function maintain(bed: Bed, host: string, movesVolumes = false): Promise<void> {
  await drain(bed, host, ...(movesVolumes ? ["--move-volumes"] : []));
  await activate(bed, host);
  await bed.untilWhole();
}

async function losePower(bed: Bed, host: string, meanwhile: Operation | undefined): Promise<void> {
  await bed.powerOff(host);
  await bed.untilWritten();
  if (!meanwhile) return bed.powerOn(host);
  // Until then, tswarm cannot know that a member is away.
  await bed.until(`${host} is down`, async () => {
    return new RegExp(`${host} Down`).test(await bed.ask("node", "ls", "--format", "{{.Hostname}} {{.Status}}"));
  });
  await whileAway(bed, host, meanwhile, () => bed.powerOn(host));
}

/** Asks for an operation while a host's members are away, and then brings them back. The operation must succeed in the end. */
async function whileAway(bed: Bed, host: string, operation: Operation, bringBack: () => Promise<void>): Promise<void> {
  const others = HOSTS.filter((name) => name !== host);
  const operations = {
    update: () => update(bed),
    backup: () => backUp(bed, others),
    drain: () => drain(bed, others[0]!).then(() => activate(bed, others[0]!)),
  };
  await all([operations[operation](), passed(TEMPTATION_MS).then(bringBack)]);
}

function update(bed: Bed): Promise<void> {
  return all(servicesOf(bed.database).map((service) => bed.tsctl("service", "update", "--force", service)));
}

/** Backs up all volumes of some hosts at once. */
async function backUp(bed: Bed, hosts: readonly string[]): Promise<void> {
  const volumes = (await bed.ask("volume", "ls", "--format", "{{.Name}} {{.Node}}")).trim().split("\n");
  const names = volumes.map((line) => line.split(" ")).flatMap(([name, node]) => (hosts.includes(node!) ? name! : []));
  if (names.length < hosts.length) throw new Error(`some host has no volume: ${volumes.join(", ")}`);
  await all(names.map((name) => bed.tsctl("backup", "create", "--accept-size", name)));
}

async function drain(bed: Bed, host: string, ...flags: readonly string[]): Promise<void> {
  await bed.tsctl("node", "update", "--availability", "drain", ...flags, host);
  await bed.until(`the members have left ${host}`, () => ![...bed.absences.up.values()].includes(host));
  await bed.untilWritten();
}

async function activate(bed: Bed, host: string): Promise<void> {
  await bed.tsctl("node", "update", "--availability", "active", host);
}

function hostAt(index: number): string {
  return HOSTS[index % HOSTS.length]!;
}

/** Unlike Promise.all, it leaves nothing under way when it fails. */
async function all(works: readonly Promise<unknown>[]): Promise<void> {
  for (const result of await Promise.allSettled(works)) if (result.status === "rejected") throw result.reason;
}
