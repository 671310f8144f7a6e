/** Tests what outlasts `tsctl down`, against a real manager. */
import test from "ava";
import { openConnection } from "../../src/client/connection.js";
import { findMemory, labelIn, memoryIn, writeLabel, writeMemory } from "../../src/stacks/project/memory.js";
import { TestCluster } from "../manager/test-cluster.js";

test("writers of the config keep each other's labels, and only other paths are a conflict", async (t) => {
  const { socket } = await TestCluster.start(t, 0);
  const connection = openConnection({ kind: "unix", path: socket }, { timeoutMs: 30_000 });
  t.teardown(() => connection.close());
  const read = () => findMemory(connection, "shop");
  const add = (label: string) => writeLabel(connection, "shop", label, (text = "") => `${text}x`);
  const pathsOf = (name: string) => ({ paths: [{ name, isFile: false }] });
  await writeLabel(connection, "shop", "a", () => undefined);
  t.is(await read(), undefined);
  await Promise.all(["a", "b", "a"].map(add));
  t.deepEqual(memoryIn(await read()), { paths: [] });
  await writeMemory(connection, "shop", undefined, pathsOf("./data"));
  await t.throwsAsync(writeMemory(connection, "shop", undefined, pathsOf("./other")), {
    message: /another deployment/,
  });
  await writeLabel(connection, "shop", "b", () => undefined);
  const config = await read();
  t.deepEqual([labelIn(config, "a"), labelIn(config, "b"), memoryIn(config)], ["xx", undefined, pathsOf("./data")]);
});
