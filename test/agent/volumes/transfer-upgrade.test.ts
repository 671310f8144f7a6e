/** A volume with a large file moves between this version and the previous release. */
import { join } from "node:path";
import test from "ava";
import { releasedBuild } from "../../cluster/released-build.js";
import { BedMove, BedNode, describeTree, shell, workerIdentity } from "./transfer-bed.js";

const WRITE = "head -c 9 /dev/urandom | dd of=large conv=notrunc status=none";

for (const direction of ["from", "to"]) {
  test.serial(`a volume moves ${direction} a node of the previous release`, async (t) => {
    t.timeout(900_000);
    const bed = join(releasedBuild(), "test/agent/volumes/transfer-bed.js");
    const released = new ((await import(bed)) as { BedNode: typeof BedNode }).BedNode(t);
    await released.restart({ identity: workerIdentity(released.id) });
    const current = new BedNode(t);
    const [source, target] = direction === "from" ? [released, current] : [current, released];
    const move = await BedMove.of(source, target, "head -c 5M /dev/urandom >large");
    await move.begin();
    for (let pass = 0; pass < 2; pass++) {
      await move.copy("live");
      shell(move.data, WRITE);
    }
    t.deepEqual(describeTree(await move.complete()), describeTree(move.data));
  });
}
