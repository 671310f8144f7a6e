import test from "ava";
import { PreStartError, type PreStartStep, readPreStart, writePreStart } from "../../../src/model/hooks/pre-start.js";

const WHOLE: PreStartStep = {
  command: ["chown", "-R", "1000", "/data"],
  image: "busybox",
  user: "0",
  working_dir: "/data",
  privileged: true,
  environment: { MODE: "a b" },
};

const GOOD: readonly (readonly [text: string, steps: readonly PreStartStep[]])[] = [
  ["", []],
  ["[]", []],
  ["sh -c 'echo [1]'\n", [{ command: ["sh", "-c", "echo [1]"] }]],
  [
    ' [{"command": "a \\"b c\\""}, {"image": "tool", "per_replica": false}]',
    [{ command: ["a", "b c"] }, { image: "tool" }],
  ],
  [writePreStart([WHOLE]), [WHOLE]],
];

for (const [text, steps] of GOOD) {
  test(`the pre-start label ${JSON.stringify(text)} is read`, (t) => {
    t.deepEqual(readPreStart(text), steps);
  });
}

const BAD: readonly (readonly [text: string, message: RegExp])[] = [
  ['[{"command": }]', /not valid JSON/],
  ['{"command": "a"}', /between \[ and \]/],
  ['["migrate"]', /^step 1: a step must be a JSON object/],
  ['[{"command": "a"}, {"cmd": "b"}]', /^step 2: "cmd" is unknown/],
  ['[{"command": "a", "per_replica": true}]', /per_replica is not supported/],
  ['[{"command": "a", "privileged": "yes"}]', /privileged must be true or false/],
  ['[{"command": ["a", 1]}]', /a list of strings/],
  ['[{"command": "a", "user": 0}]', /user must be a string/],
  ['[{"command": "a", "environment": ["A=b"]}]', /environment must be an object/],
  ['[{"image": "Tool"}]', /the image "Tool"/],
  ['[{"command": ""}]', /needs a command or an image/],
  ["echo 'open", /unterminated quote/],
  [writePreStart(Array.from({ length: 17 }, () => ({ image: "a" }))), /17 steps, and at most 16/],
];

for (const [text, message] of BAD) {
  test(`a pre-start label is refused: ${message.source}`, (t) => {
    t.throws(() => readPreStart(text), { instanceOf: PreStartError, message });
  });
}
