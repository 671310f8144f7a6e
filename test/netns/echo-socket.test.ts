import test from "ava";
import { EchoSocket } from "../../netns/echo-socket.js";
import { runInNamespace } from "../../netns/index.js";
import { until } from "../../scripts/fabric/poll.js";
import { scratchNamespace } from "./scratch.js";

test("a socket gets the tokens of its own requests back, and says when another's replies crowd them out", async (t) => {
  const { name } = scratchNamespace(t, "echo");
  const own = new EchoSocket(name);
  const other = new EchoSocket(name);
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

test("over IPv6 a socket gets replies, but not its own requests, and pads to the length of the whole packet", async (t) => {
  const { name } = scratchNamespace(t, "echo6");
  const socket = new EchoSocket(name, 6);
  t.teardown(() => socket.close());
  const rule = "icmpv6 type echo-request meta length > 1400 drop";
  await runInNamespace(name, "nft", [`table ip6 path { chain in { type filter hook input priority 0; ${rule}; }; }`]);
  for (const bytes of [1401, 1400, 0]) socket.send("::1", bytes, bytes);
  const tokens: number[] = [];
  await until("the last is answered", () => tokens.push(...socket.read().tokens) > 0 && tokens.includes(0));
  t.deepEqual(tokens, [1400, 0]);
});
