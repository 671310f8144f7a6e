/** Tests how tsctl lays out a message of one line. */
import test from "ava";
import { messageText } from "../../src/cli/render/message.js";
import { withoutSecrets } from "../../src/cli/terminal.js";
import { oneLine } from "../../src/model/text/message-parts.js";

const PIPE = { isScreen: false, columns: () => 80 };
const NARROW = { isScreen: true, columns: () => 40 };

const LAYOUTS: Readonly<Record<string, readonly [message: string, ...lines: string[]]>> = {
  "a simple mistake has one line": ["no such service: web", "tsctl: no such service: web"],
  "each clause is a sentence, and a name keeps its case": [
    "the move failed; the node h2 is down; web stays on h1",
    "tsctl: the move failed",
    "  The node h2 is down.",
    "  web stays on h1.",
  ],
  "the last commands stand apart": [
    'web is down; its node is drained; to see why, run "tsctl why web"; see "tsctl node ls"',
    "tsctl: web is down",
    "  Its node is drained.",
    "",
    "  To see why:  tsctl why web",
    "  See:         tsctl node ls",
  ],
  "a command on which the next clause depends stays in its place": [
    'h2 is down; if it is lost, run "tsctl node rm h2"; otherwise start it',
    "tsctl: h2 is down",
    '  If it is lost, run "tsctl node rm h2".',
    "  Otherwise start it.",
  ],
  "quotes and brackets keep their semicolons": [
    `"a; b" and 'c; d' fail (e; f) in { g; h }; the node's log has more; the task's too`,
    `tsctl: "a; b" and 'c; d' fail (e; f) in { g; h }`,
    "  The node's log has more.",
    "  The task's too.",
  ],
  "a refusal begins with what is wrong": [
    "nothing was changed: port 80 is in use; choose another",
    "tsctl: port 80 is in use",
    "  Choose another.",
    "  Nothing was changed.",
  ],
};

for (const [title, [message, ...lines]] of Object.entries(LAYOUTS)) {
  test(title, (t) => {
    const printed = messageText(message, PIPE);
    t.deepEqual(printed.split("\n"), [...lines, ""]);
    t.is(oneLine(printed), `tsctl: ${message}\n`);
  });
}

test("that nothing was changed reads the same, wherever the message has it", (t) => {
  const printed = messageText("h2 is not down; nothing was changed", PIPE);
  t.is(printed, messageText("nothing was changed: h2 is not down", PIPE));
  t.is(oneLine(printed), "tsctl: nothing was changed: h2 is not down\n");
});

test("on a narrow screen, words stay whole and a command can still be pasted", (t) => {
  const command = "tsctl volume move shop_data --to host2 --detach";
  t.deepEqual(
    messageText(`the volume shop_data stays on the node host1; to move it, run "${command}"`, NARROW).split("\n"),
    [
      "tsctl: the volume shop_data stays on the",
      "       node host1",
      "  To move it:",
      "    tsctl volume move shop_data --to \\",
      "      host2 --detach",
      "",
    ],
  );
});

test("control characters from a server cannot begin a line of their own", (t) => {
  t.is(messageText("a\ntsctl: b; the \x1b[2J end", PIPE), "tsctl: a tsctl: b\n  The \\x1b[2J end.\n");
});

test("a private key is removed wherever its message is wrapped", (t) => {
  const key = ["-----BEGIN EC", "PRIVATE KEY-----", "c2VjcmV0", "-----END EC PRIVATE KEY-----"].join(" ");
  for (let columns = 20; columns <= 80; columns++) {
    const printed = messageText(`no such file: ${key}`, { isScreen: true, columns: () => columns });
    t.notRegex(withoutSecrets(printed), /c2VjcmV0/, `${columns} columns`);
  }
});
