/** Tests IPsec plans against a model of how the kernel identifies associations, selects one for sending, and rejects requests. */
import test from "ava";
import * as fc from "fast-check";
import { REQUEST_ID } from "../../ipsec/identity.js";
import { type IpsecStep, type ObservedIpsec, planIpsec, policyKey } from "../../ipsec/plan.js";
import { spiOf } from "../../ipsec/spi.js";
import type { IpsecKey, IpsecPeer, IpsecWanted } from "../../ipsec/wanted.js";
import { parseMessages } from "../../native-bindings/netlink/message-reader.js";
import { MessageWriter } from "../../native-bindings/netlink/message-writer.js";
import {
  type Association,
  addAssociation,
  type ObservedAssociation,
  type Policy,
  parseAssociation,
  parsePolicy,
  replacePolicy,
  type XfrmOperation,
} from "../../native-bindings/xfrm/index.js";
import { forAll } from "../for-all.js";

const LOCAL = "192.0.2.1";
const keyOf = (tag: number): IpsecKey => ({ tag, key: Buffer.alloc(16, tag) });

function wantedOf(peers: readonly IpsecPeer[]): IpsecWanted {
  return { localAddress: LOCAL, vxlanPort: 4789, vnis: [4097], peers };
}

function peer(address: string, send: number, receive: readonly number[]): IpsecPeer {
  return { address, sendKey: keyOf(send), receiveKeys: receive.map(keyOf) };
}

function payloadOf({ write }: XfrmOperation): Buffer {
  const writer = new MessageWriter();
  write(writer);
  return Buffer.from(parseMessages(writer.bytes())[0]!.payload);
}

/** A model of the kernel's IPsec state. Objects are encoded and decoded again, so they read back as from a real kernel. */
class ModelKernel implements ObservedIpsec {
  associations: readonly ObservedAssociation[] = [];
  policies: readonly Policy[] = [];
  /** Whether outgoing datagrams carry the firewall mark. */
  marks = false;

  apply(steps: readonly IpsecStep[]): void {
    for (const step of steps) this.#take(step);
  }

  /** Returns the association that the kernel uses to send to a peer: the newest one that matches the policy. */
  sendsWith(destination: string): ObservedAssociation | undefined {
    const policy = this.policies
      .filter(({ selector, mark }) => selector.destination === destination && (this.marks || mark === undefined))
      .sort((one, other) => one.priority - other.priority)[0];
    const mark = policy?.mark?.value ?? 0;
    return this.associations
      .filter((one) => one.destination === destination && one.spi === policy?.templates[0]?.spi)
      .filter((one) => (mark & (one.mark?.mask ?? 0)) === (one.mark?.value ?? 0))
      .at(-1);
  }

  wear(destination: string): void {
    const expiring = this.sendsWith(destination)!;
    this.associations = this.associations.map((one) =>
      one === expiring ? { ...one, usage: { ...one.usage, sentSequence: 2 ** 31 } } : one,
    );
  }

  #take(step: IpsecStep): void {
    switch (step.kind) {
      case "add-association": {
        const { association } = step;
        if (this.#find(association)) throw new Error("EEXIST");
        this.associations = [...this.associations, parseAssociation(payloadOf(addAssociation(association)))];
        return;
      }
      case "remove-association": {
        const found = this.#find(step.association);
        if (!found) throw new Error("ESRCH");
        this.associations = this.associations.filter((one) => one !== found);
        return;
      }
      default: {
        const others = this.policies.filter((one) => policyKey(one) !== policyKey(step.policy));
        this.policies =
          step.kind === "set-policy" ? [...others, parsePolicy(payloadOf(replacePolicy(step.policy)))] : others;
      }
    }
  }

  #find({ destination, spi, mark }: Association): ObservedAssociation | undefined {
    const value = mark?.value ?? 0;
    return this.associations.find(
      (one) =>
        one.destination === destination &&
        one.spi === spi &&
        (value & (one.mark?.mask ?? 0)) === (one.mark?.value ?? 0),
    );
  }
}

function extend(kernel: ModelKernel, wanted: IpsecWanted | undefined): void {
  const plan = planIpsec(kernel, wanted);
  kernel.apply(plan.extend);
  kernel.marks = plan.marks;
}

function settle(kernel: ModelKernel, wanted: IpsecWanted | undefined): void {
  extend(kernel, wanted);
  kernel.apply(planIpsec(kernel, wanted).trim);
}

const ANY_PEERS = fc.uniqueArray(
  fc.record({
    address: fc.integer({ min: 2, max: 9 }).map((host) => `192.0.2.${host}`),
    tags: fc.uniqueArray(fc.integer({ min: 1, max: 12 }), { minLength: 1, maxLength: 8 }),
  }),
  { selector: ({ address }) => address, maxLength: 6 },
);

test("one pass converges from any initial state", async (t) => {
  await forAll(t, [fc.array(ANY_PEERS, { minLength: 1, maxLength: 6 })], { numRuns: 200 }, (turns) => {
    const kernel = new ModelKernel();
    for (const peers of turns) {
      const wanted = wantedOf(peers.map(({ address, tags }) => peer(address, tags[0]!, tags)));
      settle(kernel, wanted);
      const again = planIpsec(kernel, wanted);
      t.deepEqual([...again.extend, ...again.trim], []);
      t.is(
        kernel.associations.length,
        peers.reduce((sum, { tags }) => sum + tags.length + 1, 0),
      );
      t.is(kernel.policies.length, peers.length === 0 ? 0 : peers.length + 1, "one for each peer, and the guard");
      for (const { address, tags } of peers) t.is(kernel.sendsWith(address)?.spi, spiOf(LOCAL, tags[0]!, address));
    }
    settle(kernel, undefined);
    t.deepEqual([kernel.associations, kernel.policies], [[], []]);
  });
});

test("key rotation adds the inbound association, the outbound one and the policy before it removes the old key", (t) => {
  const kernel = new ModelKernel();
  settle(kernel, wantedOf([peer("192.0.2.2", 2, [1, 2, 3])]));
  const { extend, trim } = planIpsec(kernel, wantedOf([peer("192.0.2.2", 3, [2, 3, 4])]));
  const describe = (step: IpsecStep) =>
    "policy" in step ? `${step.kind} ${step.policy.templates[0]!.spi}` : `${step.kind} ${step.association.spi}`;
  t.deepEqual(extend.map(describe), [
    `add-association ${spiOf("192.0.2.2", 4, LOCAL)}`,
    `add-association ${spiOf(LOCAL, 3, "192.0.2.2")}`,
    `set-policy ${spiOf(LOCAL, 3, "192.0.2.2")}`,
  ]);
  t.deepEqual(trim.map(describe), [
    `remove-association ${spiOf("192.0.2.2", 1, LOCAL)}`,
    `remove-association ${spiOf(LOCAL, 2, "192.0.2.2")}`,
  ]);
});

test("an association near the end of its sequence numbers is replaced by another, time and again", (t) => {
  const kernel = new ModelKernel();
  const wanted = wantedOf([peer("192.0.2.2", 2, [1, 2, 3])]);
  settle(kernel, wanted);
  for (let turn = 0; turn < 5; turn++) {
    kernel.wear("192.0.2.2");
    const expiring = kernel.sendsWith("192.0.2.2");
    const { marks } = kernel;
    extend(kernel, wanted);
    t.not(kernel.marks, marks);
    t.true(kernel.associations.includes(expiring!), "packets on their way still have it");
    t.is(kernel.sendsWith("192.0.2.2")?.usage.sentSequence, 0);
    settle(kernel, wanted);
    t.false(kernel.associations.includes(expiring!));
    t.is(kernel.associations.length, 4);
  }
});

test("two expiring associations leave room for a fresh one", (t) => {
  const kernel = new ModelKernel();
  const wanted = wantedOf([peer("192.0.2.2", 2, [2])]);
  settle(kernel, wanted);
  kernel.wear("192.0.2.2");
  extend(kernel, wanted);
  kernel.wear("192.0.2.2");
  settle(kernel, wanted);
  t.is(kernel.sendsWith("192.0.2.2")?.usage.sentSequence, 0);
});

test("what other programs have is neither read as ours nor removed", (t) => {
  const kernel = new ModelKernel();
  settle(kernel, wantedOf([peer("192.0.2.2", 2, [2])]));
  const others = {
    associations: kernel.associations.map((one) => ({ ...one, requestId: 1 })),
    policies: [
      ...kernel.policies.map((policy) => ({ ...policy, templates: [] })),
      ...kernel.policies.map((policy) => ({ ...policy, templates: [{ ...policy.templates[0]!, requestId: 1 }] })),
      ...kernel.policies.map((policy) => ({ ...policy, direction: 0 })),
    ],
  };
  t.deepEqual(planIpsec(others, undefined), { extend: [], trim: [], marks: false });
  t.true(kernel.associations.every(({ requestId }) => requestId === REQUEST_ID));
});

test("a key that has changed under the same tag replaces its associations", (t) => {
  const kernel = new ModelKernel();
  settle(kernel, wantedOf([peer("192.0.2.2", 2, [2])]));
  const other = { tag: 2, key: Buffer.alloc(16, 99) };
  const wanted = wantedOf([{ address: "192.0.2.2", sendKey: other, receiveKeys: [other] }]);
  settle(kernel, wanted);
  t.true(kernel.associations.every(({ aead }) => aead!.key[0] === 99));
  t.is(kernel.associations.length, 2);
});
