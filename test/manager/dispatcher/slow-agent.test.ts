import test from "ava";
import {
  AssignmentsMessage,
  AssignmentsMessage_Type as Type,
} from "../../../src/api/generated/docker/swarmkit/v1/dispatcher.js";
import { Node, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { AgentSession, type AgentSink } from "../../../src/manager/dispatcher/agent-session.js";
import { AssignmentWriter } from "../../../src/manager/dispatcher/assignment-writer.js";
import { SessionUpdates } from "../../../src/manager/dispatcher/session-updates.js";
import { MemoryProposer } from "../../../src/store/proposer.js";
import { Store } from "../../../src/store/store.js";
import { ManualClock } from "../manual-clock.js";

class SlowOutlet implements AgentSink {
  readonly wrapping = "plain";
  blocked = false;
  readonly sent: Buffer[] = [];

  send(message: Buffer): void {
    this.sent.push(message);
  }
}

test("no messages queue up for a blocked agent: it later gets one with the latest version of each task", async (t) => {
  const store = new Store(new MemoryProposer(), new ManualClock());
  await store.update((tx) => tx.create("node", Node.fromPartial({ id: "n1" })));
  const updates = new SessionUpdates(() => ({ peer: { nodeId: "m1", addr: "10.0.0.1:2377" }, weight: 1 }));
  store.view((read) => updates.refresh(read));
  const session = { id: "s1", nodeId: "n1", origin: undefined, onEnd: () => {} };
  const agentSession = new AgentSession({ session, store, updates, writer: new AssignmentWriter() });
  const toldSession = new SlowOutlet();
  const told = new SlowOutlet();
  agentSession.tellSession(toldSession);
  agentSession.tellAssignments(told);
  told.blocked = true;
  toldSession.blocked = true;
  for (let round = 0; round < 50; round++) {
    for (let i = 0; i < 20; i++) {
      const task = Task.fromPartial({
        id: `t${i}`,
        nodeId: "n1",
        status: { state: TaskState.ASSIGNED },
        desiredState: TaskState.RUNNING,
        annotations: { name: `name${round}` },
      });
      agentSession.noteTask(task.id, round === 49 && i < 5 ? undefined : task);
    }
    agentSession.flush();
  }
  t.is(told.sent.length, 1, "the complete one");
  t.is(toldSession.sent.length, 1);
  told.blocked = false;
  agentSession.flush();
  agentSession.flush();
  t.is(told.sent.length, 2);
  const message = AssignmentsMessage.decode(told.sent[1]!);
  t.is(message.type, Type.INCREMENTAL);
  t.is(message.changes.length, 15, "what came and went unseen is not told");
  t.true(
    message.changes.every(
      ({ assignment }) => assignment?.item?.$case === "task" && assignment.item.value.annotations?.name === "name49",
    ),
  );
});
