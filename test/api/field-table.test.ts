/** Checks that the table of test/deployments/service-fields.test.ts has every field of the service specification. */
import { createFileRegistry, type DescMessage } from "@bufbuild/protobuf";
import test from "ava";
import type { Setting } from "../deployments/fields/row.js";
import { rowsOf, WITHOUT_SYNTAX } from "../deployments/fields/table.js";
import { readDescriptors } from "./wire-table.js";

/** Lists the paths of all fields below a message that have no fields themselves. */
function leavesOf(message: DescMessage, prefix = ""): readonly string[] {
  return message.fields.flatMap(({ name, message: inner, fieldKind }) => {
    const isLeaf = !inner?.fields.length || fieldKind === "map" || inner.typeName.startsWith("google.");
    return isLeaf ? [`${prefix}${name}`] : leavesOf(inner, `${prefix}${name}.`);
  });
}

const SETTING: Setting = {
  way: "api",
  network: "overlay",
  tag: "a",
  port: 8000,
  folder: "/a",
  nodeAddress: "192.0.2.1",
  secretId: "a",
  configId: "b",
  engine: 28,
};

test("the table has a row for each field, and for no other", (t) => {
  const spec = createFileRegistry(readDescriptors()).getMessage("docker.swarmkit.v1.ServiceSpec")!;
  const inRows = rowsOf(SETTING).flatMap(({ fields }) =>
    fields.replace(/(?<=^| )container\./g, "task.container.").split(" "),
  );
  t.deepEqual([...new Set(inRows), ...WITHOUT_SYNTAX].sort(), [...leavesOf(spec)].sort());
});

test("each row expects something", (t) => {
  const idle = rowsOf(SETTING).filter(
    (row) => !(row.refused || row.warned || row.taskError || row.probe || row.inspect || row.stored || row.check),
  );
  t.deepEqual(idle, []);
});
