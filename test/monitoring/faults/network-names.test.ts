/** Name servers that fail, and names that a service cannot resolve. */
import type { ExecutionContext } from "ava";
import { openNamespace } from "../../../netns/index.js";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { RCODE } from "../../../src/agent/dns/constants.js";
import { address, FakeUpstream, type Respond } from "../../agent/dns/fake-upstream.js";
import { type Fault, runSuggested, testFaults, untilProblems } from "./fault.js";

const SERVER = "127.0.0.77";
const IDLE = "exec sleep 3600";

function create(cluster: Cluster, flags: string, script: string): void {
  cluster.control(["service", "create", "--detach", "--name", ...flags.split(" "), "--", "sh", "-c", script]);
}

const needs = (name: string) => `getent ahostsv4 ${name} && ${IDLE}`;
const retries = (name: string) => `while sleep 1; do getent ahostsv4 ${name}; done`;

async function serve(cluster: Cluster, t: ExecutionContext, respond: Respond): Promise<FakeUpstream> {
  using host = openNamespace(cluster.host("host1").namespace);
  return await FakeUpstream.open(t, host, SERVER, respond);
}

/** Runs the command, after which the service web must resolve its name. */
const resolvesAfter: Fault["helps"] = async (command, cluster, t) => {
  const { status, output } = runSuggested(cluster, command);
  t.is(status, 0, output);
  await cluster.until("web has an address", () =>
    cluster.outcome(["service", "logs", "web"]).stdout.includes("STREAM"),
  );
  await untilProblems(cluster, "web is well", (all) => all.every(({ subject }) => subject.name !== "web"));
};

function failingServer(how: string, response: ReturnType<Respond>): Fault {
  return {
    name: `a host's name server that ${how}`,
    async cause(cluster, t) {
      let isBack = false;
      await serve(cluster, t, () => (isBack ? {} : response));
      create(cluster, "web", retries("pay.example.test"));
      return () => (isBack = true);
    },
    problem: new RegExp(`^node host1: .* cannot resolve external names: name server ${SERVER} ${how}: \\d+ of \\d+ `),
    command: /^ssh \S+ cat \/etc\/resolv.conf$/,
    helps: new RegExp(`nameserver ${SERVER}`),
  };
}

const FAULTS: readonly Fault[] = [
  failingServer("does not answer", undefined),
  failingServer("refuses queries", { rcode: RCODE.REFUSED }),
  {
    name: "a service's own name server, but no broken domain and no name that a search domain completes",
    async cause(cluster, t) {
      const server = await serve(cluster, t, ({ query }) => {
        const { name } = query.questions[0]!;
        return {
          rcode: name.includes("broken") ? RCODE.SERVFAIL : RCODE.NOERROR,
          answers: name === "db.corp.test" ? address(query, 127, 0, 0, 9) : [],
        };
      });
      const times = (name: string) => server.names().filter((one) => one === name).length;
      create(cluster, "mail", retries("broken.test"));
      await cluster.until("the server was checked three times", () => times("") + times(".") >= 3);
      await untilProblems(cluster, "why answers", (all) => t.false(all.some(({ key }) => key.endsWith("name-server"))));
      create(cluster, "db --network back", IDLE);
      create(cluster, "shop", retries("db"));
      create(cluster, "web --dns 127.0.0.78", retries("pay.example.test"));
      await cluster.until("db was found often", () => times("db.corp.test") >= 25);
      await untilProblems(cluster, "why answers", (all) => t.false(all.some(({ key }) => key.endsWith("missed-name"))));
    },
    problem: /^service web: .* name server 127.0.0.78 cannot be reached/,
    command: /^tsctl service update --dns-rm 127.0.0.78 web$/,
    helps: "ends",
  },
  {
    name: "the network that a crashing service lacks",
    async cause(cluster) {
      create(cluster, "postgres --network back,alias=db", IDLE);
      create(cluster, "web --network front", needs("db"));
    },
    problem:
      /^service web: .*status 2.* cannot resolve the name db, because service postgres is called db on network back, /,
    command: /^tsctl service update --network-add back web$/,
    helps: resolvesAfter,
  },
  {
    name: "a service without a network that another keeps asking for",
    async cause(cluster) {
      create(cluster, "db", IDLE);
      create(cluster, "web --dns-search own.test --dns-option ndots:5", retries("tasks.db"));
    },
    problem:
      /^service web: it cannot reach db: service web cannot resolve the name tasks.db, because service db has no network/,
    command: /^tsctl network create db-net && /,
    helps: resolvesAfter,
  },
  {
    name: "a database that is scaled to 0",
    async cause(cluster) {
      create(cluster, "db --network back --replicas 0", IDLE);
      create(cluster, "web --network back", retries("db"));
    },
    problem: /^service web: .* service db is scaled to 0/,
    command: /^tsctl service scale db=1$/,
    helps: "ends",
  },
];

testFaults("fd", { hosts: ["host1"], ownMounts: true }, FAULTS, async (cluster) => {
  const settings = `nameserver ${SERVER}\nsearch corp.test`;
  // The file must be the host's own, and not the machine's.
  cluster.run("host1", ["sh", "-c", `grep -q 203.0.113.53 /etc/resolv.conf && echo '${settings}' >/etc/resolv.conf`]);
  for (const network of ["front", "back"]) cluster.control(["network", "create", network]);
});
