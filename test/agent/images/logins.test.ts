/** Tests which logins a node offers to a registry, and which error it reports. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { CredentialHelpers } from "../../../src/agent/images/credential-helpers.js";
import { withLogin } from "../../../src/agent/images/logins.js";
import { credentialHelpers } from "../../../src/daemon/flag-values.js";
import { useHelper } from "./helper-program.js";

const REFUSED = "unauthorized: incorrect username or password";

const CASES: Readonly<Record<string, readonly [errors: Readonly<Record<string, string>>, outcome: string]>> = {
  "a login that works is used": [{}, "pulled with stored"],
  "a public image is pulled although the login has expired": [{ stored: REFUSED }, "pulled with none"],
  "a private image fails because of the login": [{ stored: REFUSED, none: "name unknown" }, REFUSED],
  "a registry that is down is not asked again": [{ stored: "i/o timeout" }, "i/o timeout"],
};

for (const [title, [errors, outcome]] of Object.entries(CASES)) {
  test(title, async (t) => {
    const pull = async (auth: string) => {
      const error = errors[auth || "none"];
      if (error) throw new Error(error);
      return `pulled with ${auth || "none"}`;
    };
    t.is(await withLogin("stored", pull).catch((error: Error) => error.message), outcome);
  });
}

test.serial("a helper gets its registry and a home, and pulls that begin together share its run", async (t) => {
  const { helper, folder } = useHelper(t, `cat >> "$HOME/asked"; echo '{"Username":"<token>","Secret":"s"}'`);
  const helpers = new CredentialHelpers([{ scope: "docker.io/team", name: helper }], join(folder, "home"));
  const [one, two, other] = await Promise.all(
    ["team/a", "team/b:1", "team-b/a"].map((image) => helpers.loginFor(image)),
  );
  const serveraddress = "https://index.docker.io/v1/";
  t.deepEqual(JSON.parse(Buffer.from(one!, "base64url").toString()), { identitytoken: "s", serveraddress });
  t.deepEqual([two, other], [one, undefined]);
  t.is(readFileSync(join(folder, "home", "asked"), "utf8"), serveraddress);
});

test.serial("a helper that fails, hangs or is missing is named without its output", async (t) => {
  const setHelper = useHelper(t, "");
  const fails = (reason: string, timeoutMs?: number, name = setHelper.helper) =>
    t.throwsAsync(
      new CredentialHelpers([{ scope: "r.example", name }], setHelper.folder, timeoutMs).loginFor("r.example/a"),
      {
        message: `the node's docker-credential-${name} has failed: ${reason}`,
      },
    );
  for (const [script, reason, timeoutMs] of [
    ["echo secret; exit 1", "it has ended with status 1", undefined],
    ["echo secret", "it has printed no login", undefined],
    ["yes", "it prints too much", undefined],
    ["tail -f /dev/null & wait", "no answer within 0.1 s", 100],
  ] as const) {
    setHelper(script);
    await fails(reason, timeoutMs);
  }
  await fails("it is not in the PATH of tswarmd", undefined, "absent");
});

test("--credential-helper takes a registry with an optional path, and a name", (t) => {
  const first = credentialHelpers("docker.io=pass");
  t.deepEqual(credentialHelpers("r.example:5000/team=ecr-login", first), [
    { scope: "docker.io", name: "pass" },
    { scope: "r.example:5000/team", name: "ecr-login" },
  ]);
  for (const text of [
    "gcr",
    "team=gcr",
    "gcr.io=",
    "gcr.io/=gcr",
    "https://gcr.io=gcr",
    "gcr.io=../sh",
    "docker.io=gcr",
  ])
    t.throws(() => credentialHelpers(text, first), { code: "commander.invalidArgument" }, text);
});
