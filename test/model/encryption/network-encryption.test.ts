/** Tests how a network's encryption options are parsed, and which are refused. */
import test from "ava";
import { type Encryption, encryptionOf, encryptionProblem } from "../../../src/model/encryption/network-encryption.js";

const valid: readonly (readonly [Record<string, string>, Encryption | undefined])[] = [
  [{}, undefined],
  [{ "com.docker.network.driver.mtu": "9000" }, undefined],
  [{ encrypted: "" }, "ipsec"],
  [{ encrypted: "true" }, "ipsec"],
  [{ encrypted: "True" }, "ipsec"],
  [{ encrypted: "1" }, "ipsec"],
  [{ encrypted: "false" }, undefined],
  [{ encrypted: "0" }, undefined],
  [{ encryption: "ipsec" }, "ipsec"],
  [{ encryption: "WireGuard" }, "wireguard"],
  [{ encryption: "none" }, undefined],
  [{ encrypted: "", encryption: "wireguard" }, "wireguard"],
  [{ encrypted: "true", encryption: "ipsec" }, "ipsec"],
  [{ encrypted: "false", encryption: "none" }, undefined],
];

for (const [options, expected] of valid) {
  test(`${JSON.stringify(options)}: ${expected ?? "in the clear"}`, (t) => {
    t.is(encryptionOf(options), expected);
    t.is(encryptionProblem(options), undefined);
  });
}

const invalid: readonly (readonly [Record<string, string>, Encryption | undefined, RegExp])[] = [
  [{ encrypted: "flase" }, "ipsec", /^option encrypted: "flase" is neither true nor false$/],
  [{ encrypted: "wireguard" }, "ipsec", /neither true nor false$/],
  [{ encryption: "aes" }, undefined, /^option encryption: "aes" is not one of ipsec, wireguard, none$/],
  [{ encryption: "" }, undefined, /"" is not one of/],
  [{ encrypted: "", encryption: "none" }, "ipsec", /^options encrypted=true and encryption=none conflict/],
  [{ encrypted: "false", encryption: "wireguard" }, "wireguard", /conflict/],
];

for (const [options, fallback, problem] of invalid) {
  test(`${JSON.stringify(options)} is refused, and read as ${fallback ?? "in the clear"} where a cluster has it`, (t) => {
    t.regex(encryptionProblem(options) ?? "", problem);
    t.is(encryptionOf(options), fallback);
  });
}
