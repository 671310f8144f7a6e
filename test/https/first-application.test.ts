/** Runs the commands of docs/first-application.md on three managers with Docker Engines, while a client stores rows. Needs root. */
import { setTimeout as pause } from "node:timers/promises";
import test from "ava";
import { running } from "../cluster/with-cluster.js";
import { headOf, pageCommands, Shell } from "./application/page.js";
import { READER_PAGE, Reader, ROW_PAUSE_MS } from "./application/reader.js";
import { THREE_HOSTS, useHttpsBed } from "./use-bed.js";

/** The host that has the database in the page. */
const PAGE_HOLDER = "host3";
/** An error that Miniflux itself has sent. Its old version runs on migrated tables for some seconds, as the page warns. */
const OF_APPLICATION = /^\{"error_message":/;
/** The share of an update's requests that may get one. Usually none does. */
const MOST_ERRORS = 0.25;
const bed = useHttpsBed(test, "ha", { hosts: THREE_HOSTS, managers: THREE_HOSTS, engines: {} });

test.serial("the page's commands deploy, update and move the application, and its rows survive", async (t) => {
  t.timeout(1_200_000);
  const { cluster } = bed();
  const reader = await Reader.prepare(bed());
  const shell = new Shell(bed(), "host1", reader.folder);
  const left = new Map(pageCommands(READER_PAGE));
  const outdated: string[] = [];
  let holder = PAGE_HOLDER;
  const follow = async (title: string) => {
    for (const { script, shown } of left.get(title)!) {
      const output = await shell.run(script.replaceAll(PAGE_HOLDER, holder));
      if (headOf(output) !== headOf(shown)) outdated.push(script);
    }
    left.delete(title);
  };
  const confirmed = ["News"];
  let attempts = 0;
  const failures: string[] = [];
  const followWhileStoring = async (title: string) => {
    let isOver = false;
    const storing = (async () => {
      while (!isOver) {
        const row = `row ${++attempts}`;
        const failure = await reader.failureOfAdding(THREE_HOSTS[attempts % THREE_HOSTS.length]!, row);
        if (failure === undefined) confirmed.push(row);
        else failures.push(failure);
        await pause(ROW_PAUSE_MS);
      }
    })();
    await follow(title).finally(() => {
      isOver = true;
    });
    await storing;
    t.log(`${confirmed.length - 1} of ${attempts} rows were confirmed`, new Set(failures));
  };
  const lostAt = async (nodes: readonly string[]) => {
    await reader.untilHealthy(nodes);
    const stored = await Promise.all(nodes.map((node) => reader.categories(node)));
    return confirmed.filter((row) => !stored.every((rows) => rows.includes(row)));
  };

  await follow("Switch on HTTPS");
  await follow("Deploy");
  await reader.untilHealthy();
  await follow("Use it");

  const version = await reader.version("host1");
  const database = running(cluster, "reader_db")[0]!.id;
  await followWhileStoring("Update");
  t.not(await reader.version("host1"), version);
  t.is(running(cluster, "reader_db")[0]!.id, database, "the database was not restarted");
  t.true(confirmed.length > 1, "rows were stored meanwhile");
  t.deepEqual(
    failures.filter((failure) => !OF_APPLICATION.test(failure)),
    [],
    "every request has reached the application, and got its answer",
  );
  t.true(
    failures.length <= attempts * MOST_ERRORS,
    `the application has refused ${failures.length} of ${attempts} rows`,
  );
  t.deepEqual(await lostAt(THREE_HOSTS), []);

  holder = await reader.databaseNode();
  await followWhileStoring("Maintain a host");
  t.not(await reader.databaseNode(), holder);
  await cluster.until(`no task runs on ${holder}`, async () => {
    return !/ Running +/.test(await shell.run(`tsctl node ps ${holder}`));
  });
  await cluster.powerOff(holder);
  t.deepEqual(await lostAt(THREE_HOSTS.filter((node) => node !== holder)), []);
  cluster.heal(holder);
  await cluster.engines.of(holder).restart();
  await cluster.startDaemon(holder);
  await cluster.untilReady();
  t.deepEqual(await lostAt(THREE_HOSTS), []);

  await follow("Bring it back");
  await follow("Remove it");
  t.deepEqual([...left.keys()], [], "every chapter was followed");
  t.deepEqual(outdated, [], "the page's tables have the real columns");
});
