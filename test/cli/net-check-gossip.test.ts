/** What `tsctl net check` says about the gossip port. */
import test from "ava";
import { Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { MembersResponse_Cause as Cause } from "../../src/api/generated/tswarm/v1/members.js";
import { ProbeOutcome as Outcome, ProbeKind, ProbeResult } from "../../src/api/generated/tswarm/v1/probe.js";
import { checkGossip, gossipRow, renderGossipWarnings } from "../../src/cli/net/check/gossip.js";
import type { NodeView } from "../../src/cli/net/members/views.js";
import { gossipObstacle } from "../../src/daemon/agent/agent-gossip.js";
import { TUNNEL_ADDRESS_LABEL } from "../../src/model/labels/node-labels.js";

const view = (id: string, problem = "", cause?: Cause): NodeView => ({
  id,
  hostname: id,
  status: "answered",
  view: { problem, cause, members: [], paths: [] },
});

/**
 * Checks a cluster whose addresses are its nodes' names.
 * @param isClosed tells of a port, such as "h2 udp", that it does not answer
 * @param rule what closes those ports on their hosts
 */
async function check(views: readonly NodeView[], isClosed: (port: string) => boolean, rule?: string) {
  const nodes = views.map(({ id }) =>
    Node.fromPartial({ id, description: { hostname: id, engine: { labels: { [TUNNEL_ADDRESS_LABEL]: id } } } }),
  );
  const warnings = await checkGossip(nodes, views, async (probes) =>
    probes.map(({ probe: { kind, address, name } }) => {
      if (kind === ProbeKind.PROBE_FIREWALL && rule) {
        return ProbeResult.fromPartial({
          outcome: Outcome.PROBE_REFUSED,
          found: rule,
          remedy: `ufw allow 7946/${name}`,
        });
      }
      const port = `${address} ${kind === ProbeKind.PROBE_CONNECT ? "tcp" : "udp"}`;
      const isLost = kind !== ProbeKind.PROBE_FIREWALL && isClosed(port);
      return ProbeResult.fromPartial({ outcome: isLost ? Outcome.PROBE_SILENT : Outcome.PROBE_ANSWERED });
    }),
  );
  return { warnings: warnings.map(gossipRow), text: renderGossipWarnings(warnings) };
}

test("a closed gossip port is reported by protocol, with the command that opens it", async (t) => {
  const { warnings } = await check([view("h1"), view("h2"), view("h3")], (port) => port === "h2 udp", "rule 1");
  t.deepEqual(warnings, [
    { node: "h2", what: "7946/udp", from: ["h1", "h3"], found: "blocked by rule 1", remedy: "ufw allow 7946/udp" },
  ]);
});

test("the gossip port of Docker's node is no alarm, and a node that cannot bind its own is one warning", async (t) => {
  const docker: NodeView = { id: "h3", hostname: "h3", status: "docker", reason: "Docker" };
  const { warnings } = await check([view("h1"), view("h2"), docker, view("h4", "in use")], (port) =>
    /h[34]/.test(port),
  );
  t.deepEqual(
    warnings.map(({ node, what, found }) => [node, what, found]),
    [["h4", "gossip", "in use"]],
  );
});

test("one firewall between 200 nodes takes a few lines of 80 columns", async (t) => {
  const views = Array.from({ length: 200 }, (_, at) => view(`h${at + 1}`));
  const { warnings, text } = await check(views, () => true);
  t.is(warnings.length, 400);
  t.regex(text, /^WARNING: gossip port 7946\/tcp of h1, h2, h3 and 197 more cannot be reached/);
  t.regex(
    text,
    /Fix: allow 7946\/udp in the firewalls and security groups between the hosts\nThe cluster works without/,
  );
  t.true(text.split("\n").length < 12);
  t.notRegex(text, /^.{81}/m);
});

test("a node that leaves the port alone on purpose is not searched for a program that holds it", async (t) => {
  const obstacles = [
    gossipObstacle({ noGossip: true, dataPathPort: 4789, managerPort: 2377 }, false)!,
    gossipObstacle({ dataPathPort: 7946, managerPort: 2377 }, false)!,
  ];
  const views = obstacles.map(({ cause }) => view("h1", "any words", cause));
  const { warnings } = await check(views, () => false);
  const advice = [
    "restart tswarmd there without --no-gossip, if the port is free",
    "there is nothing to do; the node cannot use gossip as long as port 7946 is reserved for that other use",
  ];
  t.deepEqual(
    warnings.map(({ remedy }) => remedy),
    advice,
  );
});
