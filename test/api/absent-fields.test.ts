/** Tests messages that were stored as JSON, which lack the fields that were added since. */
import test from "ava";
import { Endpoint, RowUpdate } from "../../src/api/generated/tswarm/v1/link.js";

test("absent fields are encoded as their defaults", (t) => {
  const row = { id: "a" };
  t.deepEqual(Endpoint.decode(Endpoint.encode(row as Endpoint).finish()), Endpoint.fromPartial(row));
  t.deepEqual(RowUpdate.decode(RowUpdate.encode({} as RowUpdate).finish()), RowUpdate.fromPartial({}));
});
