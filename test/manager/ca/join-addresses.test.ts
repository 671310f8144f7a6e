/** Tests what the leader says to a joining node about public addresses, and how it judges one of Docker's. */
import test, { type ExecutionContext } from "ava";
import { NodeCAService } from "../../../src/api/generated/docker/swarmkit/v1/ca.js";
import { ClusterSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole, NodeStatus, NodeStatus_State } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { checkDockerAddress } from "../../../src/manager/ca/join-addresses.js";
import { recordRestore } from "../../../src/manager/state-restore.js";
import { ENCRYPTS_PUBLIC_LABEL } from "../../../src/model/encryption/default-encryption.js";
import { makeCsr } from "../../../src/security/pki/csr.js";
import { outcomeOf } from "../../rpc/call-outcome.js";
import { AuthorityBed, MANAGER_ID } from "./authority-bed.js";

function newCluster(t: ExecutionContext): Promise<AuthorityBed> {
  const spec = ClusterSpec.fromPartial({ annotations: { labels: { [ENCRYPTS_PUBLIC_LABEL]: "true" } } });
  return AuthorityBed.start(t, { request: { spec } });
}

test("a node of Docker's is refused by its own address", async (t) => {
  const bed = await newCluster(t);
  const check = (peer: string) => () => bed.store.view((read) => checkDockerAddress(read, peer));
  for (const peer of ["10.0.0.2:4000", "[fd00::2]:4000"]) t.notThrows(check(peer));
  for (const peer of ["198.51.100.2:4000", "::ffff:198.51.100.2:4000", "2001:db8::2:4000"]) {
    t.throws(check(peer), { message: /would cross the public address/ });
  }
});

test("a node of Docker's is refused by another node's address, and a restored cluster refuses nobody", async (t) => {
  const bed = await newCluster(t);
  const status = NodeStatus.fromPartial({ state: NodeStatus_State.READY, addr: "198.51.100.1" });
  await bed.store.update((tx) => tx.update("node", { ...tx.get("node", MANAGER_ID)!, status }));
  const request = {
    role: NodeRole.WORKER,
    csr: Buffer.from(makeCsr().csrPem),
    token: bed.tokens.worker,
    availability: 0,
  };
  const joinDocker = () => bed.call(bed.nobody, NodeCAService.issueNodeCertificate, request);
  t.regex(await outcomeOf(joinDocker()), /^FAILED_PRECONDITION: .* the public address 198\.51\.100\.1 unencrypted/);
  t.is(bed.nodes.length, 1);
  t.true((await bed.join(bed.tokens.worker)).needsPrivateAddresses);

  await recordRestore(
    bed.store,
    { restore: { id: "copy", timeMs: 0, isRehearsal: false }, forget: async () => {} },
    [],
  );
  await t.notThrowsAsync(joinDocker());
  t.false((await bed.join(bed.tokens.worker)).needsPrivateAddresses);
});
