import test from "ava";
import { passwordFileProblem, passwordHashes } from "../../../src/model/ingress/password-file.js";

const BCRYPT = `$2y$05$${"a".repeat(53)}`;
const APR1 = `$apr1$saltsalt$${"b".repeat(22)}`;

test("a password file may have a byte order mark, CRLF, comments and empty lines", (t) => {
  const text = `\uFEFFann:${BCRYPT}\r\n\r\n# Left in May\r\nJörg M:${APR1}:sales\r\n`;
  t.is(passwordFileProblem(text), undefined);
  t.deepEqual(Object.fromEntries(passwordHashes(text)), { ann: BCRYPT, "Jörg M": APR1 });
});

const PROBLEMS: readonly (readonly [name: string, text: string, problem: RegExp])[] = [
  ["no user", "# nobody\n", /^the password file lists no user/],
  ["a password alone", "hunter2", /^line 1 is not USER:HASH/],
  ["no name", `:${BCRYPT}`, /^line 1 has no user name/],
  ["clear text", `ann:${BCRYPT}\n\nbob:hunter2`, /^line 3 has a password in clear text/],
  ["an empty password", "bob:", /^line 1 has a password in clear text/],
  ["Compose's dollars", `ann:${APR1.split("$").join("$$")}`, /^line 1 has "\$\$" as in a Compose file/],
  ["Traefik's list", `ann:${APR1},bob:${APR1}`, /^line 1 has several users/],
  ["a cut hash", `ann:${BCRYPT.slice(0, -1)}`, /^line 1 has a hash that is damaged/],
  ["Argon2", "ann:$argon2id$v=19$m=65536,t=3,p=4$c2FsdA$aGFzaA", /^line 1 has a hash .* unknown kind/],
  ["a cost of 31", `ann:${BCRYPT.replace("05", "31")}`, /^line 1 has a hash that takes too long/],
  ["too many rounds", `ann:$5$rounds=999999999$salt$${"c".repeat(43)}`, /^line 1 has a hash that takes too long/],
  ["a user twice", `ann:${BCRYPT}\nann:${APR1}`, /^line 2 has the same user as line 1/],
  ["UTF-16", Buffer.from(`\uFEFFann:${BCRYPT}`, "utf16le").toString(), /^line 1 is not text in UTF-8/],
  ["too many bytes", "#".repeat(300_000), /^it is larger than 256 KiB/],
];

for (const [name, text, expected] of PROBLEMS) {
  test(`a password file with ${name} is refused, and not quoted`, (t) => {
    const problem = passwordFileProblem(text) ?? "";
    t.regex(problem, expected);
    t.notRegex(problem, /hunter2|aaaa|bbbb|ann|bob/);
  });
}
