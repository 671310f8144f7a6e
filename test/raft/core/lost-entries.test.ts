/** A member whose disk lost entries that it had acknowledged. */
import test from "ava";
import { MessageType } from "../../../src/api/generated/raftpb/raft.js";
import {
  accept,
  answer,
  entries,
  from,
  member,
  ofType,
  proposeAndSettle,
  settle,
  settledLeader,
  ticks,
} from "./one-member.js";

const { MsgApp, MsgAppResp, MsgHeartbeat, MsgHeartbeatResp, MsgPreVote, MsgPreVoteResp, MsgVote, MsgVoteResp } =
  MessageType;

/** Builds a member with two entries of term 1, whose leader in term 2 believes that it has acknowledged five. */
function forgetful() {
  const one = member({ logTerms: [1, 1], term: 2 });
  answer(one, from("2", MsgHeartbeat, 2, { commit: 5 }));
  return one;
}

test("a member detects lost entries from a heartbeat whose commit index is beyond its log", (t) => {
  const one = forgetful();
  t.is(one.core.status().lostUpTo, 5);
  t.is(one.core.commit, 0);
});

test("a member that has lost entries does not campaign", (t) => {
  const one = forgetful();
  t.deepEqual(ofType(ticks(one, 100).messages, MsgPreVote), []);
  one.core.campaign();
  t.is(one.core.role, "follower");
});

const CANDIDATES = [
  { what: "whose log is as long as its own", index: 2, logTerm: 1, isGranted: false },
  { what: "with more of an older term", index: 9, logTerm: 1, isGranted: false },
  { what: "that has less than what was lost", index: 4, logTerm: 2, isGranted: false },
  { what: "that has what was lost", index: 5, logTerm: 2, isGranted: true },
  { what: "of a later term", index: 3, logTerm: 3, isGranted: true },
];

for (const { what, isGranted, ...log } of CANDIDATES) {
  test(`${isGranted ? "it votes" : "it does not vote"} for a candidate ${what}`, (t) => {
    const one = forgetful();
    ticks(one, 30);
    const asked = { ...log };
    const [before] = ofType(answer(one, from("3", MsgPreVote, 4, asked)), MsgPreVoteResp);
    t.is(before?.reject, !isGranted);
    const [vote] = ofType(answer(one, from("3", MsgVote, 4, asked)), MsgVoteResp);
    t.is(vote?.reject, !isGranted);
  });
}

test("a member that has recovered its lost entries is a full member again", (t) => {
  const one = forgetful();
  answer(one, from("2", MsgApp, 2, { index: 2, logTerm: 1, entries: entries(3, 2), commit: 5 }));
  t.is(one.core.status().lostUpTo, 5);
  answer(one, from("2", MsgApp, 2, { index: 3, logTerm: 2, entries: entries(4, 2, 2), commit: 5 }));
  t.is(one.core.status().lostUpTo, 0);
  t.is(one.core.commit, 5);
  ticks(one, 100);
  t.not(one.core.role, "follower");
});

test("a leader probes a follower again that rejects entries it had acknowledged", (t) => {
  const one = settledLeader();
  proposeAndSettle(one, "x", "y");
  accept(one, "2", 3);
  settle(one);
  const follower = () => one.core.status().followers.find(({ id }) => id === "2");
  t.like(follower(), { match: 3, isRecovering: false });
  const denial = { reject: true, index: 3, rejectHint: 1, logTerm: 1 };
  answer(one, from("2", MsgAppResp, 1, denial));
  answer(one, from("2", MsgHeartbeatResp, 1));
  const [probe] = ofType(answer(one, from("2", MsgAppResp, 1, denial)), MsgApp);
  t.like(probe, { index: 1 });
  t.is(probe?.entries.length, 2);
  t.like(follower(), { isRecovering: true });
  // Until the follower has recovered, heartbeats carry the commit index of the entries that it lost.
  const [heartbeat] = ofType(ticks(one, 10).messages, MsgHeartbeat).filter(({ to }) => to === "2");
  t.is(heartbeat?.commit, 3);
  accept(one, "2", 3);
  t.like(follower(), { match: 3, state: "replicate", isRecovering: false });
});
