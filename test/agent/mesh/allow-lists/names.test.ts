/** Counts what names in a list of destinations open, with the real resolver and kernel. */
import { once } from "node:events";
import type { Socket } from "node:net";
import { until } from "../../../../scripts/fabric/poll.js";
import { RCODE } from "../../../../src/agent/dns/constants.js";
import { kernelTest } from "../../../kernel/kernel-test.js";
import { rounds } from "../../../soak.js";
import { addressRecord } from "../../dns/records.js";
import { type Family, nft } from "../differential/internet.js";
import type { Call } from "./calls.js";
import { answerOf, NAME_SERVER, type NameSite, numberedAddress, withNameSite } from "./name-site.js";

const NEEDS = { needs: ["nftables", "ipv6", "native-speed"] } as const;
const FAMILIES = [4, 6] as const;
const NAME = "api.pay.example";
const LIST = `${NAME}:443`;
const REFUSED = "ECONNREFUSED";
/** The addresses that a node keeps for one name. */
const BOUND = 4096;
/** How long a call that must fail is given. A slow machine cannot fail the test by it. */
const SILENCE_MS = 300;
const PATIENCE_MS = 60_000;

/** Returns an IPv4 and an IPv6 address. */
const place = (number: number): readonly string[] => FAMILIES.map((family) => numberedAddress(number, family));

async function serveEverywhere(site: NameSite): Promise<void> {
  for (const address of ["0.0.0.0", "::"]) await site.serve(site.world, address, 443);
}

/** Returns the distinct outcomes of a task's connections to some addresses. */
async function outcomes(site: NameSite, id: string, to: readonly string[], message = "?", patienceMs = PATIENCE_MS) {
  const all = await Promise.all(to.map((address) => site.ask(site.callOf(id, address), message, patienceMs)));
  return [...new Set(all)].sort();
}

/** Gives every name the addresses of a place, and asks for those of `name`. */
async function learn(site: NameSite, id: string, name: string, number: number): Promise<readonly string[]> {
  site.zone = (asked, family) => answerOf(asked, [numberedAddress(number, family)]);
  return (await Promise.all(FAMILIES.map((family) => site.lookUp(id, name, family)))).flat();
}

/** Opens a TCP connection. @returns a function that tells whether the connection still carries a message */
async function hold(site: NameSite, call: Call): Promise<() => Promise<boolean>> {
  const socket = (await site.open(call)).socket as Socket;
  site.t.teardown(() => void socket.destroy());
  const carries = async (): Promise<boolean> => {
    if (socket.destroyed) return false;
    socket.write("?");
    const answer = once(socket, "data", { signal: AbortSignal.timeout(PATIENCE_MS) });
    return answer.then(
      () => true,
      () => false,
    );
  };
  if (!(await carries())) throw new Error(`cannot connect to ${call.to}`);
  return carries;
}

/** Repeats a trial until `work` is done. `work` can wait for some more trials. @returns the number of trials */
async function whileTrying(trial: () => Promise<unknown>, work: (more: () => Promise<void>) => Promise<void>) {
  let [isOver, trials] = [false, 0];
  const trying = (async () => {
    for (; !isOver; trials++) await trial();
  })();
  try {
    await work((goal = trials + 3) => until("some more calls were tried", () => trials >= goal));
  } finally {
    isOver = true;
    await trying;
  }
  return trials;
}

kernelTest.serial("no first connection fails while a name's addresses keep changing", NEEDS, (t) =>
  withNameSite(t, "lj", async (site) => {
    // Either size passes the bound with its IPv4 addresses alone.
    const [connections, addressesPerAnswer, atOnce] = [rounds(400, 10_000), rounds(16, 2), 8];
    await serveEverywhere(site);
    await site.setTask("web", `${LIST}, quiet.example:443`);
    await site.setTask("twin", `${LIST}, quiet.example:443`, { serviceId: "web" });
    const [quiet, used, unused] = [
      await learn(site, "web", "quiet.example", 0),
      await learn(site, "web", NAME, 1),
      await learn(site, "web", NAME, 2),
    ];
    const held = await Promise.all(used.map((address) => hold(site, site.callOf("twin", address))));
    let number = 3;
    const fresh = (family: Family) =>
      Array.from({ length: addressesPerAnswer }, () => numberedAddress(number++, family));
    site.zone = (name, family) => answerOf(name, fresh(family));
    const failures: string[] = [];
    let begun = 0;
    const caller = async (id: string): Promise<void> => {
      while (begun < connections && failures.length < 5) {
        const turn = begun++;
        const answer = await site.lookUp(id, NAME, turn % 4 === 3 ? 6 : 4);
        const to = answer[turn % answer.length]!;
        const outcome = typeof answer === "string" ? answer : await site.ask(site.callOf(id, to), "?", PATIENCE_MS);
        if (outcome !== "answered") failures.push(`connection ${turn} to ${to}: ${outcome}`);
      }
    };
    await Promise.all(Array.from({ length: atOnce }, (_, at) => caller(at % 2 === 0 ? "web" : "twin")));
    t.deepEqual(failures, []);
    t.true(number > BOUND);
    t.log(`${begun} first connections, ${number} addresses`);
    for (const when of ["at first", "after a restart"]) {
      if (when !== "at first") await site.restart("kill");
      t.deepEqual(await Promise.all(held.map((carries) => carries())), [true, true], when);
      t.deepEqual(await outcomes(site, "web", used), ["answered"], `${when}: an address with a connection stays`);
      t.deepEqual(await outcomes(site, "web", quiet), ["answered"], `${when}: each name has its own bound`);
      t.deepEqual(await outcomes(site, "web", unused), [REFUSED], `${when}: the oldest addresses have made room`);
    }
  }),
);

kernelTest.serial("names open their own addresses and no others, also during restarts and flushes", NEEDS, (t) =>
  withNameSite(t, "lk", async (site) => {
    await serveEverywhere(site);
    await site.serve(site.host.host.namespace, site.ownAddresses[0], 443);
    await site.setTask("web", `${LIST}, removed.example`);
    await site.setTask("mail", "mail.example");
    const removed = await learn(site, "web", "removed.example", 1);
    const ofOtherService = await learn(site, "mail", "mail.example", 2);
    const [strays, neverGiven] = [place(3), place(4)];
    const additionals = strays.map((address) => addressRecord("other.example", address));
    site.zone = (name) => ({ answers: [addressRecord(name, site.ownAddresses[0]), ...additionals], additionals });
    await site.lookUp("web", NAME, 4);
    await site.setTask("web", `${NAME}:442-443/udp, ${NAME}:443/tcp`);
    const allowed = [...(await learn(site, "web", NAME, 10))];
    const forbidden = [...removed, ...ofOtherService, ...strays, ...neverGiven];
    // After a flush nothing is translated, but a task still reaches its own host.
    const toHost = site.callOf("web", site.ownAddresses[0], 443, "udp");
    const tryForbidden = () =>
      Promise.all([outcomes(site, "web", forbidden, "forbidden", 30), site.ask(toHost, "forbidden", 30)]);
    const held = await hold(site, site.callOf("web", allowed[0]!));

    const trials = await whileTrying(tryForbidden, async (more) => {
      for (let round = 0; round < rounds(1, 5); round++) {
        const seen = new Set<string>();
        const tryAllowed = async () => {
          for (const outcome of await outcomes(site, "web", allowed)) seen.add(outcome);
        };
        await whileTrying(tryAllowed, async () => {
          for (const [at, how] of (["stop", "kill"] as const).entries()) {
            allowed.push(...(await learn(site, "web", NAME, 11 + 2 * round + at)));
            await site.restart(how);
            await more();
          }
        });
        t.deepEqual([...seen], ["answered"], "a restart refuses no allowed connection");
        if (round === 0) t.true(await held(), "a restart ends no connection");
        await site.restart("kill", () => site.flush());
        t.deepEqual(await outcomes(site, "web", allowed), ["answered"], "after a start without rules");
        await site.host.whilePaused(async () => {
          site.flush();
          await more();
        });
        await site.untilRestored();
        t.deepEqual(await outcomes(site, "web", allowed), ["answered"], "after a flush");
      }
    });
    // The host's rules hold without their copy in the sandbox.
    await site.host.whilePaused(async () => {
      nft(site.host.sandbox("web"), "flush ruleset");
      t.deepEqual(await outcomes(site, "web", forbidden, "forbidden", SILENCE_MS), ["silent"]);
      t.deepEqual(await outcomes(site, "web", allowed), ["answered"]);
    });
    t.false(site.received.includes("forbidden"));
    t.log(`${trials * (forbidden.length + 1)} forbidden calls`);
  }),
);

kernelTest.serial("a name that replaces public:443 ends no connection, and its removal does", NEEDS, (t) =>
  withNameSite(t, "ll", async (site) => {
    await serveEverywhere(site);
    await site.setTask("web", "public:443");
    const today = await learn(site, "web", NAME, 1);
    const holdAll = (to: readonly string[]) => Promise.all(to.map((one) => hold(site, site.callOf("web", one))));
    const carry = (held: readonly (() => Promise<boolean>)[]) => Promise.all(held.map((carries) => carries()));
    const [toName, toOthers] = [await holdAll(today), await holdAll(place(2))];
    const seen = new Set<string>();
    const tryToday = async () => {
      for (const outcome of await outcomes(site, "web", today)) seen.add(outcome);
    };
    await whileTrying(tryToday, async (more) => {
      await site.setTask("web", LIST);
      await more();
    });
    t.deepEqual([...seen], ["answered"]);
    t.deepEqual(await carry(toName), [true, true]);
    t.deepEqual(await carry(toOthers), [false, false]);
    await site.setTask("web", "*.mirror.example");
    t.deepEqual(await carry(toName), [false, false]);

    const { zone } = site;
    site.zone = () => ({ rcode: RCODE.SERVFAIL });
    await site.setTask("web", LIST);
    t.deepEqual(await outcomes(site, "web", today), [REFUSED]);
    site.zone = zone;
    const isOpen = async () => (await outcomes(site, "web", today)).join() === "answered";
    await until("the node has asked again for a name that got no answer", isOpen, { limitMs: PATIENCE_MS });
  }),
);

kernelTest.serial("answers that a task could write itself open nothing", NEEDS, (t) =>
  withNameSite(t, "lm", async (site) => {
    await serveEverywhere(site);
    const list = `${LIST}, ${NAME_SERVER}:53`;
    await site.setTask("plain", list, { nameServers: [NAME_SERVER] });
    await site.setTask("admin", list, { administersNetwork: true });
    await site.setTask("admin", list, { isHandedOver: true });
    await site.setTask("local", list, { nameServers: ["127.0.0.1"] });
    const own = await site.serveNames(site.host.sandbox("local"), "127.0.0.1");
    for (const [id, outcome] of Object.entries({ plain: "answered", admin: REFUSED, local: REFUSED })) {
      t.deepEqual(await learn(site, id, NAME, 1), place(1), id);
      t.deepEqual(await outcomes(site, id, place(1)), [outcome], id);
      await site.setTask(id, `${list}, added.example`);
      t.deepEqual(await outcomes(site, id, place(1)), [outcome], `${id}, after the look-up of an added name`);
    }
    t.true(own.asked.length > 0);
  }),
);
