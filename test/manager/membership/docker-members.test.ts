import test from "ava";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { managerPeers } from "../../../src/manager/manager-list.js";
import { dockerLeader, type MemberSource } from "../../../src/manager/membership/docker-members.js";
import { LOAD_BALANCER_LABEL } from "../../../src/model/labels/node-labels.js";
import type { PeerStatus } from "../../../src/raft/transport/transport.js";
import type { Store } from "../../../src/store/store.js";

const MEMBERS = [
  { raftId: "1", nodeId: "self", address: "10.0.0.1:2377", isVoter: true },
  { raftId: "2", nodeId: "other", address: "10.0.0.2:2377", isVoter: true },
];
const DOCKER = Node.fromPartial({ description: { engine: { engineVersion: "29.7.2" } } });
const OURS = Node.fromPartial({ description: { engine: { labels: { [LOAD_BALANCER_LABEL]: "ipvs" } } } });

const CASES: readonly (readonly [string, Partial<PeerStatus>, Node | undefined, boolean])[] = [
  ["speaks SwarmKit's protocol before its node has registered", { protocol: "rpc" }, undefined, true],
  ["has spoken SwarmKit's protocol, and is away", { protocol: "none", isSwarmKit: true }, undefined, true],
  ["has never answered, and whose node is Docker's", { protocol: "none", isSwarmKit: false }, DOCKER, true],
  ["has never answered, and whose node is tswarm's", { protocol: "none", isSwarmKit: false }, OURS, false],
  ["has our stream, whatever its node has last reported", { protocol: "stream" }, DOCKER, false],
];

for (const [title, peer, node, isDocker] of CASES) {
  test(`a leader that ${title} is ${isDocker ? "" : "not "}Docker's`, (t) => {
    const store = { view: (look: (read: object) => unknown) => look({ get: () => node }) } as unknown as Store;
    const raft: MemberSource = {
      id: "1",
      leadership: { role: "follower", leader: "2", term: 1 },
      members: () => MEMBERS,
      peers: () => [{ id: "2", ...peer } as PeerStatus],
    };
    t.is(dockerLeader(store, raft)?.nodeId, isDocker ? "other" : undefined);
  });
}

test("agents learn the addresses of members whose statuses are not stored", (t) => {
  const nodes = ["self", "other", "not yet a member"].map((id) => Node.fromPartial({ id }));
  t.deepEqual(
    managerPeers(nodes, MEMBERS).map(({ peer }) => peer?.addr),
    ["10.0.0.2:2377", "10.0.0.1:2377"],
  );
});
