import { join } from "node:path";
import test from "ava";
import { listenTcp, runInNamespace } from "../../netns/index.js";
import { scratchNamespace } from "../netns/scratch.js";
import { PROJECT } from "../sources.js";

interface Answer {
  readonly installation: readonly { readonly name: string; readonly state: string; readonly remedy: string }[];
}

test("doctor --before-install reports a port in use, and how to find its owner", async (t) => {
  const namespace = scratchNamespace(t, "before");
  const look = async () => {
    const program = join(PROJECT, "build/src/cli/main.js");
    const options = { reject: false } as const;
    const args = [program, "doctor", "--before-install", "--format", "json"];
    const { stdout, exitCode } = await runInNamespace(namespace.name, process.execPath, args, options);
    const { installation } = JSON.parse(stdout) as Answer;
    return { exitCode, port: installation.find(({ name }) => name === "manager's port")! };
  };
  t.like(await look(), { exitCode: 0, port: { state: "pass" } });
  const server = await listenTcp(namespace, { address: "0.0.0.0", port: 2377 }, () => {});
  t.teardown(() => void server.close());
  const taken = await look();
  t.like(taken, { exitCode: 1, port: { state: "fail" } });
  t.regex(taken.port.remedy, /run "ss -ltnp/);
});
