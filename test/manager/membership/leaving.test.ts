/** Tests how a leader that leaves the managers gives up its leadership. */
import test from "ava";
import { giveUpLeadership } from "../../../src/manager/membership/leaving.js";
import { type Raft, RaftError } from "../../../src/raft/node/raft.js";

const late = () => new RaftError("timeout", "too long");

/** Builds a fake leader. @param answers the error of each leadership transfer in turn; undefined for success */
function leaderWith(answers: readonly (RaftError | undefined)[]) {
  const calls: number[] = [];
  const raft = {
    leadership: { role: "leader" },
    transferLeadership: async () => {
      const answer = answers[calls.push(calls.length) - 1];
      if (answer) throw answer;
      return 2n;
    },
  } as unknown as Pick<Raft<unknown>, "leadership" | "transferLeadership">;
  return { raft, calls };
}

test("a transfer that takes too long is tried again, but not for ever", async (t) => {
  const soon = leaderWith([late(), late(), undefined]);
  await giveUpLeadership(soon.raft);
  t.is(soon.calls.length, 3);
  const never = leaderWith(Array.from({ length: 100 }, late));
  await t.throwsAsync(giveUpLeadership(never.raft), { message: "too long" });
  t.true(never.calls.length < 10);
});

test("a leadership transfer is not retried after an error other than a timeout", async (t) => {
  const { raft, calls } = leaderWith([new RaftError("busy", "nobody can take over")]);
  await t.throwsAsync(giveUpLeadership(raft), { message: "nobody can take over" });
  t.is(calls.length, 1);
});
