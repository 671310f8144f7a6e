import test from "ava";
import { compareDockerUser, dockerUserInput } from "../../../netns/host-firewall/docker-user-plan.js";
import { parseIptablesSave, type SavedTable } from "../../../netns/packet-filter/iptables-save.js";

const TRAFFIC = { bridge: "tswarm0", otherBridges: ["docker0"] };

const ACCEPT = `-A TSWARM-ACCEPT -o tswarm0 -m conntrack --ctstate DNAT -m comment --comment "docker-user/in" -j ACCEPT
-A TSWARM-ACCEPT -o tswarm0 -m conntrack --ctstate RELATED,ESTABLISHED -m comment --comment "docker-user/back" -j ACCEPT
-A TSWARM-ACCEPT -i tswarm0 -m conntrack --ctstate RELATED,ESTABLISHED -m comment --comment "docker-user/answers" -j ACCEPT
-A TSWARM-ACCEPT -i tswarm0 -o docker0 -m comment --comment "docker-user/not-to/docker0" -j RETURN
-A TSWARM-ACCEPT -i tswarm0 ! -o tswarm0 -m comment --comment "docker-user/out" -j ACCEPT`;
const FORWARD = ["-j DOCKER-USER", "-j TSWARM-ACCEPT", "-j DOCKER-FORWARD"];

/** What `iptables-save -t filter` prints on a host with an engine. */
function table(forward: readonly string[], dockerUser: readonly string[], accept = ACCEPT): SavedTable {
  const rules = (chain: string, list: readonly string[]) => list.map((rule) => `-A ${chain} ${rule}`);
  const chains = ["INPUT ACCEPT", "FORWARD DROP", "DOCKER-FORWARD -", "DOCKER-USER -"];
  if (accept !== "") chains.push("TSWARM-ACCEPT -");
  const lines = [...rules("FORWARD", forward), ...rules("DOCKER-USER", dockerUser), accept];
  const text = ["*filter", ...chains.map((chain) => `:${chain} [0:0]`), ...lines, "COMMIT"].join("\n");
  return parseIptablesSave(text).get("filter")!;
}

/** Observed tables, each with the positions in DOCKER-USER and FORWARD at which the jumps are reinserted, or undefined if nothing is to be done. */
const STATES: readonly (readonly [title: string, found: SavedTable, inUser: number | undefined, inForward?: number])[] =
  [
    ["as wanted", table(FORWARD, ["-j TSWARM-ACCEPT", "-j RETURN"]), undefined],
    ["as wanted, of an engine that ends its chain without RETURN", table(FORWARD, ["-j TSWARM-ACCEPT"]), undefined],
    ["an engine that has just started", table(["-j DOCKER-USER", "-j DOCKER-FORWARD"], ["-j RETURN"], ""), 1, 2],
    ["DOCKER-USER was emptied", table(FORWARD, []), 1, 2],
    [
      "people's rules came behind ours: theirs are tried first",
      table(FORWARD, ["-j TSWARM-ACCEPT", "-s 192.0.2.0/24 -j DROP", "-j RETURN"]),
      2,
      2,
    ],
    ["an engine put its chains in front", table([FORWARD[0]!, FORWARD[2]!, FORWARD[1]!], ["-j TSWARM-ACCEPT"]), 1, 2],
    ["FORWARD was emptied: the policy is still there", table([], ["-j TSWARM-ACCEPT"]), 1, 1],
    ["a jump under a condition", table(FORWARD, ["-p tcp -j TSWARM-ACCEPT"]), 1, 2],
    ["two jumps", table(FORWARD, ["-j TSWARM-ACCEPT", "-j TSWARM-ACCEPT"]), 1, 2],
    ["a rule is missing", table(FORWARD, ["-j TSWARM-ACCEPT"], ACCEPT.split("\n").slice(1).join("\n")), 1, 2],
  ];

for (const [title, found, inUser, inForward] of STATES) {
  test(title, (t) => {
    const differs = compareDockerUser(found, TRAFFIC).filter(({ state }) => state !== "present");
    t.is(differs.length === 0, inUser === undefined);
    if (inUser === undefined) return;
    const written = dockerUserInput(found, TRAFFIC).split("\n");
    t.deepEqual(
      written.filter((line) => line.startsWith("-I")),
      [`-I DOCKER-USER ${inUser} -j TSWARM-ACCEPT`, `-I FORWARD ${inForward} -j TSWARM-ACCEPT`],
    );
    t.deepEqual(
      written.filter((line) => line.startsWith("-A")),
      ACCEPT.replaceAll('"', "").split("\n"),
    );
    const touched = written.filter((line) => /^(-D|:)/.test(line));
    t.true(
      touched.every((line) => line.includes("TSWARM-ACCEPT")),
      touched.join("\n"),
    );
  });
}

test("unwanted rules and their chain are removed; a chain that a foreign rule refers to is only flushed", (t) => {
  const ours = table(FORWARD, ["-j TSWARM-ACCEPT", "-j RETURN"]);
  t.true(compareDockerUser(ours, undefined).every(({ state }) => state === "extra"));
  const removal = [
    "*filter",
    ":TSWARM-ACCEPT - [0:0]",
    "-D DOCKER-USER -j TSWARM-ACCEPT",
    "-D FORWARD -j TSWARM-ACCEPT",
  ];
  t.is(dockerUserInput(ours, undefined), [...removal, "-X TSWARM-ACCEPT", "COMMIT", ""].join("\n"));
  const held = { ...ours, chains: new Map(ours.chains).set("OTHERS", [["-j", "TSWARM-ACCEPT"]]) };
  t.is(dockerUserInput(held, undefined), [...removal, "COMMIT", ""].join("\n"));
  t.deepEqual(compareDockerUser(table([FORWARD[0]!], ["-j RETURN"], ""), undefined), []);
});
