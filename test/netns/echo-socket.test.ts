import test from "ava";
import { EchoSocket } from "../../netns/echo-socket.js";
import { until } from "../../scripts/fabric/poll.js";
import { scratchNamespace } from "./scratch.js";

test("a socket gets the tokens of its own requests back, and says when another's replies crowd them out", async (t) => {
  const { name } = scratchNamespace(t, "echo");
  const [own, other] = [new EchoSocket(name), new EchoSocket(name)];
  t.teardown(() => {
    own.close();
    other.close();
  });
  const tokens: number[] = [];
  own.send("127.0.0.1", 2 ** 48 - 1);
  own.send("127.0.0.1", 0);
  await until("both are answered", () => tokens.push(...own.read().tokens) >= 2);
  t.deepEqual(tokens.sort(), [0, 2 ** 48 - 1]);
  await until("the socket is overrun", () => {
    for (let count = 0; count < 200; count++) other.send("127.0.0.1", count);
    return own.read().isOverrun;
  });
  t.throws(() => own.send("192.0.2.1", 1), { message: /ENETUNREACH/ });
});
