import test from "ava";
import { Senders } from "../../../src/raft/transport/senders.js";
import { ManualClock } from "../../manager/manual-clock.js";

const SETTLED_MS = 5000;
const sender = (address: string, instance = "a") => ({ id: "1", address, instance });

function bed(isAway = false) {
  const clock = new ManualClock();
  const senders = new Senders(clock, { resolveAddress: () => "here:2377", isAway: () => isAway });
  senders.begin();
  return { clock, senders };
}

test("while a member's stream is open, another machine with its id is rejected", (t) => {
  const { clock, senders } = bed();
  const end = senders.admit(sender("here:2377"));
  clock.advance(SETTLED_MS);
  t.throws(() => senders.admit(sender("there:2377", "copy")), {
    message: /^member 1 is at here:2377, and this machine at there:2377 has its identity/,
  });
  end();
  t.notThrows(() => senders.admit(sender("there:2377", "copy")), "it was moved there");
});

test("a member that reconnects, moves or restarts is admitted, and closing its old stream has no effect", (t) => {
  const { clock, senders } = bed();
  const end = senders.admit(sender("here:2377"));
  clock.advance(SETTLED_MS);
  for (const next of [sender("here:2377"), sender("elsewhere:2377"), sender("elsewhere:2377", "b")]) {
    t.notThrows(() => senders.admit(next));
  }
  end();
  t.throws(() => senders.admit(sender("there:2377", "copy")), { message: /^member 1 is at elsewhere:2377/ });
});

test("for some seconds after startup, the address in the log takes precedence", (t) => {
  const { clock, senders } = bed();
  t.throws(() => senders.admit(sender("there:2377")), { message: /^member 1 was at here:2377/ });
  clock.advance(SETTLED_MS);
  t.notThrows(() => senders.admit(sender("there:2377")));
});

test("a member at a new address is admitted at once when its old address is unreachable", (t) => {
  t.notThrows(() => bed(true).senders.admit(sender("there:2377")));
});
