/** A read that fails must not switch off the comparison with the deployed checkout. */
import test from "ava";
import { DeployedCheckout } from "../../../src/api/generated/tswarm/v1/checkout.js";
import { refuseOtherRepository } from "../../../src/cli/checkout/own-repository.js";
import { type Connection, RpcError } from "../../../src/operations/connection.js";
import { Status } from "../../../src/operations/rpc-status.js";
import { DamagedRecordError } from "../../../src/operations/stack-record.js";
import type { CheckoutRequest } from "../../../src/stacks/checkout/former-files.js";
import { observeDeployed } from "../../../src/stacks/checkout/observe.js";

const PROJECT = { name: "shop", projectDirectory: "/nonexistent", env: {} } as CheckoutRequest;
const RECORDED = DeployedCheckout.fromPartial({ history: {} });

const failingWith = (error: Error) => ({ call: () => Promise.reject(error) }) as unknown as Connection;
const observe = (error: Error) => observeDeployed(failingWith(error), PROJECT, RECORDED, { services: [] });

for (const name of ["UNAVAILABLE", "DEADLINE_EXCEEDED", "INTERNAL"] as const) {
  test(`a read that ends with ${name} stops the command`, async (t) => {
    const error = new RpcError("the read has failed", Status[name]);
    await t.throwsAsync(refuseOtherRepository(failingWith(error), PROJECT), { is: error });
    await t.throwsAsync(observe(error), { is: error });
  });
}

test("a command goes on without a record that is forbidden or damaged", async (t) => {
  const forbidden = new RpcError("forbidden", Status.PERMISSION_DENIED);
  await t.notThrowsAsync(refuseOtherRepository(failingWith(forbidden), PROJECT));
  await t.notThrowsAsync(refuseOtherRepository(failingWith(new DamagedRecordError("damaged")), PROJECT));
  await t.notThrowsAsync(observe(forbidden));
});
