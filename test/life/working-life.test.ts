/**
 * A whole working life: three installed hosts run an application, a replicated database, a VPN, a schedule, backups and notifications under load, through
 * seeded deployments, drains, reboots and power losses. LIFE_MINUTES shortens it, and TEST_SEED repeats its steps. Needs root.
 */
import test, { type ExecutionContext } from "ava";
import { SEED } from "../chance.js";
import { deployApplications } from "./applications.js";
import { findingsOf } from "./findings.js";
import { Hosts } from "./hosts.js";
import { growing, LEAST_SAMPLES } from "./judges/growth.js";
import { acknowledged, isAnswered, primaryChanges } from "./judges/requests.js";
import { Life } from "./life.js";
import type { Footprint } from "./record.js";
import { footprintOf } from "./remains.js";
import { eventfulSteps, stepsWithoutRestarts } from "./sequence.js";
import { play } from "./steps.js";

const MINUTE_MS = 60_000;
const FULL_MINUTES = 60;
const MINUTES = Number(process.env.LIFE_MINUTES ?? FULL_MINUTES);
if (!(MINUTES > 0)) throw new Error(`LIFE_MINUTES is "${process.env.LIFE_MINUTES}": give a number of minutes`);
/** The part of a life that has all kinds of steps. In the rest no daemon is restarted. */
const EVENTFUL_SHARE = 2 / 3;

test(`a cluster works for ${MINUTES} minutes with the seed ${SEED}`, async (t) => {
  t.timeout((MINUTES + 60) * MINUTE_MS);
  const life = new Life(await Hosts.setUp(t));
  // A teardown would be too late for the report: those of the hosts that have rebooted run before it.
  await liveAndJudge(t, life).catch(async (error: unknown) => {
    t.log(await life.report());
    throw error;
  });
});

async function liveAndJudge(t: ExecutionContext, life: Life): Promise<void> {
  const { hosts } = life;
  life.note("the hosts are a cluster");
  await deployApplications(hosts);
  await life.begin();

  const fromMs = Date.now();
  const lasts = (share: number) => Date.now() < fromMs + share * MINUTES * MINUTE_MS;
  const footprints: Footprint[] = [];
  let number = 0;
  for (const step of eventfulSteps(SEED)) {
    await play(life, step, ++number);
    if (!lasts(EVENTFUL_SHARE)) break;
  }
  for (const step of stepsWithoutRestarts(SEED)) {
    await play(life, step, ++number);
    footprints.push(await footprintOf(hosts.all));
    if (!lasts(1) && footprints.length >= LEAST_SAMPLES) break;
  }
  life.note("the end");
  await life.stopClients();
  const { requests, notices } = life;
  const failed = requests.filter((request) => !isAnswered(request));
  t.log(`${requests.length} requests, of which ${failed.length} failed; ${acknowledged(requests).length} writes`);
  t.log(`${primaryChanges(requests).length} changes of the primary, ${notices.length} messages`);
  for (const name of Object.keys(footprints[0]!)) t.log(`${name}: ${footprints.map((one) => one[name]).join(" ")}`);
  t.deepEqual(await findingsOf(life, { fromMs, toMs: Date.now() }), {});
  // A shorter life ends soon after a reboot, and before the stacks have all the releases that they keep.
  if (MINUTES >= FULL_MINUTES) t.deepEqual(growing(footprints), [], "figures that still grow");
}
