import test from "ava";
import { hostInterruptions } from "../../src/migrate/check/interruptions.js";
import { areHoldsWanted } from "../../src/migrate/holds.js";
import { firstRecord, withFinalRole } from "../../src/migrate/move/first-record.js";
import { lines, survey, TSWARM_HOSTS, volume } from "./surveys.js";

const constraints = ["node.role == worker"];
const DB = { on: ["b"], constraints, mounts: [volume("data")] };
const WEB = { name: "web", on: ["b", "c"], constraints: ["node.role!=manager"] };
const ANYWHERE = { name: "anywhere", on: ["b", "c"] };

test("the stand-in is of the goal's side, and then one whose promotion stops no database", (t) => {
  const chosen = (...workers: readonly string[]) =>
    firstRecord(survey([DB, WEB], ["a leader", ...workers]), "a", "tswarm", "").standIn?.id;
  t.is(chosen("b tswarm", "c tswarm"), "c");
  t.is(chosen("b tswarm", "c"), "b");
  t.is(chosen("b tswarm", "c tswarm down"), "b");
  t.is(chosen("b manager", "c"), undefined);
  t.throws(() => chosen("b down"), { message: /no other node is ready/ });
});

test("the services that its promotion stops are announced, and the move waits for them", (t) => {
  const cluster = survey([DB, WEB, ANYWHERE], ["a leader", "b tswarm", "c"]);
  t.regex(
    lines(hostInterruptions(cluster, cluster.nodes[0]!)),
    /^interruption host a: .* stops their tasks on b .*: db, web$/,
  );
  t.deepEqual(firstRecord(cluster, "a", "tswarm", "").running, { db: 1, web: 2 });
});

test("a demoted manager that returns to Docker needs the holds of a manager", (t) => {
  const cluster = survey([], TSWARM_HOSTS);
  const needsHolds = (wasManager: boolean) =>
    areHoldsWanted(cluster, withFinalRole(cluster.nodes[2]!, { wasManager }), "docker");
  t.deepEqual([needsHolds(true), needsHolds(false)], [true, false]);
});
