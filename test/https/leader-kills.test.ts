/** Kills the leader of three managers at each step of real orders, and counts the certificates that pebble issues. Needs root. */
import test from "ava";
import { AcmeRelay, type Passage, type Step } from "./acme-relay.js";
import { THREE_HOSTS, useHttpsBed } from "./use-bed.js";

const bed = useHttpsBed(test, "hl", { hosts: THREE_HOSTS, managers: THREE_HOSTS });
const ORDER: readonly Step[] = ["new order", "authorization", "challenge", "finalization", "poll", "download"];
let relay: AcmeRelay;
let names = 0;

test.serial.before(async () => {
  relay = await AcmeRelay.start(bed());
  await bed().tsctl(...bed().enableArguments(relay));
  await bed().createService("web", { host: "first.example.test", certificate: "none" });
});
test.after.always(() => relay?.stop());

/** Routes a new name, and kills whichever manager first reaches each of the steps. */
const killedAt = test.macro(async (t, steps: readonly Step[], moment: Passage["moment"]) => {
  const { cluster, pebble } = bed();
  const name = `name${++names}.example.test`;
  const issuedBefore = pebble.issued();
  const killed: Step[] = [];
  relay.intercept = (passage) => {
    const { step, caller, response } = passage;
    if (!step || !steps.includes(step) || killed.includes(step) || passage.moment !== moment) return false;
    if (cluster.killManager(caller)) killed.push(step);
    response.destroy();
    return true;
  };
  await cluster.untilReady();
  await bed().point(name);
  // The leader may be dead before it has answered.
  const labels = [`host=${name}`, "certificate=acme"].flatMap((label) => ["--label-add", `tswarm.http.${label}`]);
  await cluster.until("the route is written", async () => {
    const { status } = await cluster.outcomeMeanwhile(["service", "update", "--detach", ...labels, "web"]);
    return status === 0;
  });

  await bed().untilServed(name);
  await cluster.untilReady();
  const serials = (await bed().untilServed(name)).map(({ certificate }) => certificate.serialNumber);
  const issued = pebble.issued() - issuedBefore;
  t.log(`killed at ${killed.join(", ")}; ${issued} issued`);
  t.is(new Set(serials).size, 1, "all nodes serve the same certificate");
  t.true(issued === 1 || issued === 2, `${issued} certificates were issued`);
  // A successor need not repeat a step whose result it finds at the CA, but no order gets by without these.
  const unavoidable = steps.length === 1 ? steps : steps.filter((step) => step !== "poll");
  t.deepEqual(
    unavoidable.filter((step) => !killed.includes(step)),
    [],
  );
});

const ALL: readonly Step[] = ["directory", "nonce", "account", ...ORDER];
test.serial(
  "one order outlasts a killed leader after each of its steps, from the account on",
  killedAt,
  ALL,
  "response",
);
for (const step of ORDER) {
  test.serial(`the leader is killed before the CA sees the ${step}`, killedAt, [step], "request");
  test.serial(`the leader is killed before it sees the answer to the ${step}`, killedAt, [step], "response");
}
