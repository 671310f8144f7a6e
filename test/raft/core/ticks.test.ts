/** Tests changing the tick settings of a running member. */
import test from "ava";
import { MessageType } from "../../../src/api/generated/raftpb/raft.js";
import { NOBODY } from "../../../src/raft/core/member-id.js";
import { from, member, settledLeader, ticks } from "./one-member.js";

const { MsgHeartbeat } = MessageType;

test("a changed election timeout takes effect on a follower", (t) => {
  const one = member({ config: { electionTicks: 10, heartbeatTicks: 1, random: () => 0 } });
  one.core.step(from("2", MsgHeartbeat, 1));
  one.core.setTicks({ electionTicks: 30, heartbeatTicks: 2 });
  ticks(one, 29);
  t.is(one.core.role, "follower");
  ticks(one, 1);
  t.not(one.core.role, "follower");
});

test("a changed heartbeat interval takes effect on a leader", (t) => {
  const one = settledLeader();
  const beats = () => one.take()?.messages.filter(({ type }) => type === MsgHeartbeat).length ?? 0;
  one.core.setTicks({ electionTicks: 30, heartbeatTicks: 3 });
  const sent = [1, 2, 3].map(() => {
    one.core.tick();
    return beats();
  });
  t.deepEqual(sent, [0, 0, 2]);
});

test("an election timeout that does not exceed the heartbeat interval is rejected", (t) => {
  const one = member({ config: { electionTicks: 10, heartbeatTicks: 1, random: () => 0 } });
  for (const wrong of [
    { electionTicks: 3, heartbeatTicks: 3 },
    { electionTicks: 3, heartbeatTicks: 0 },
  ]) {
    t.throws(() => one.core.setTicks(wrong), { instanceOf: RangeError });
  }
  one.core.step(from("2", MsgHeartbeat, 1));
  ticks(one, 9);
  t.is(one.core.role, "follower");
  ticks(one, 1);
  t.not(one.core.role, "follower");
});

test("a learner forgets a leader that is silent for an election timeout, asks for no vote, and follows it again", (t) => {
  const config = { electionTicks: 10, heartbeatTicks: 1, random: () => 0 };
  const one = member({ peers: ["2"], learners: ["1"], config });
  one.core.step(from("2", MsgHeartbeat, 1));
  one.take();
  ticks(one, 9);
  t.is(one.core.leader, "2");
  ticks(one, 1);
  t.deepEqual([one.core.role, one.core.leader, one.take()?.messages ?? []], ["follower", NOBODY, []]);
  one.core.step(from("2", MsgHeartbeat, 1));
  ticks(one, 9);
  t.is(one.core.leader, "2");
});
