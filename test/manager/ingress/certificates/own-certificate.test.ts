/** Tests which secrets can be served, and what is said about the others. */
import { createPrivateKey, generateKeyPairSync, type KeyObject, X509Certificate } from "node:crypto";
import test from "ava";
import { Secret } from "../../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { DAY_MS } from "../../../../src/manager/features/ingress/certificates/limits.js";
import {
  checkOwnCertificate,
  ownCertificate,
} from "../../../../src/manager/features/ingress/certificates/own-certificate.js";
import { clientOnly } from "../../../../src/security/pki/extensions.js";
import { newPrivateKey } from "../../../../src/security/pki/new-key.js";
import { encodePem } from "../../../../src/security/pki/pem.js";
import { MemoryProposer } from "../../../../src/store/proposer.js";
import { Store } from "../../../../src/store/store.js";
import { ManualClock } from "../../manual-clock.js";
import { bundleFor, certificateOf, ISSUER_PEM, NOW_MS, pemOf, ROOT, ROOT_SIGNER } from "./made-certificates.js";

const HOST = "shop.test";
const privateKeyEncoding = { format: "pem", type: "pkcs8" } as const;
const publicKeyEncoding = { format: "pem", type: "spki" } as const;
const rsaKey = (modulusLength: number) =>
  createPrivateKey(generateKeyPairSync("rsa", { modulusLength, privateKeyEncoding, publicKeyEncoding }).privateKey);
const ecKey = (namedCurve: string) =>
  createPrivateKey(generateKeyPairSync("ec", { namedCurve, privateKeyEncoding, publicKeyEncoding }).privateKey);
const EC = newPrivateKey();
const RSA = rsaKey(2048);
const WEAK = rsaKey(1024);
const KEY = pemOf(EC);
const LEAF = certificateOf({ key: EC, hosts: [HOST, "*.Shop.test"] });
const RSA_LEAF = certificateOf({ key: RSA, hosts: [HOST] });
const withKey = (key: KeyObject) => certificateOf({ key, hosts: [HOST] }) + pemOf(key);
const encrypted = (type: "pkcs8" | "sec1") =>
  EC.export({ type, format: "pem", cipher: "aes-128-cbc", passphrase: "word" });

async function storeWith(data: string | Buffer): Promise<Store> {
  const store = new Store(new MemoryProposer(), new ManualClock());
  const spec = { annotations: { name: "tls" }, data: Buffer.from(data) };
  await store.update((tx) => tx.create("secret", Secret.fromPartial({ id: "id", spec })));
  return store;
}

const WHOLE = LEAF + ISSUER_PEM + KEY;
const RSA_WHOLE = RSA_LEAF + ISSUER_PEM + pemOf(RSA);
const SAVED: readonly (readonly [form: string, data: string | Buffer, served?: string])[] = [
  ["chain and key", WHOLE],
  ["the key first, and the chain backwards with its root", KEY + ROOT.certificatePem + ISSUER_PEM + LEAF],
  ["the certificate twice", LEAF + WHOLE],
  [
    "CRLF, and a byte order mark in each file",
    [LEAF, ISSUER_PEM, KEY].map((pem) => `\ufeff${pem.replaceAll("\n", "\r\n")}`).join(""),
  ],
  ["UTF-16", Buffer.from(`\ufeff${WHOLE}`, "utf16le")],
  ["files without their last line break", [LEAF, ISSUER_PEM, KEY].map((pem) => pem.trim()).join("")],
  ["text between the blocks", `Bag Attributes\n  name: x\n${LEAF}\ncommit ssl cert\n\n${ISSUER_PEM}${KEY}`],
  [
    "SEC 1 after its parameters",
    LEAF + ISSUER_PEM + encodePem("EC PARAMETERS", Buffer.from("06082a8648ce3d030107", "hex")) + pemOf(EC, "sec1"),
  ],
  [
    "an expired certificate of the same key beside it",
    certificateOf({ key: EC, hosts: [HOST], notAfterMs: NOW_MS - 1000 }) + WHOLE,
  ],
  ["RSA in PKCS #1", RSA_LEAF + ISSUER_PEM + pemOf(RSA, "pkcs1"), RSA_WHOLE],
  ["RSA in PKCS #8", RSA_WHOLE, RSA_WHOLE],
];

for (const [form, data, expected = WHOLE] of SAVED) {
  test(`a secret is served in one form: ${form}`, async (t) => {
    const { served, problem } = (await storeWith(data)).view((read) => ownCertificate(read, "tls", HOST, NOW_MS));
    t.deepEqual([problem, served?.forProxy.pem.toString(), served?.issuer], [undefined, expected, "Issuer"]);
  });
}

const WEAK_CHAIN =
  certificateOf({ key: EC, hosts: [HOST], signer: { name: "Weak", key: RSA } }) +
  certificateOf({ key: WEAK, ca: "Weak", signer: ROOT_SIGNER });
const REFUSED: readonly (readonly [fault: string, data: string | Buffer, line: RegExp])[] = [
  ["a password", "correct horse", /no certificate in PEM; join the chain and the key/],
  ["DER", new X509Certificate(LEAF).raw, /binary \(DER or PKCS #12\); convert it to PEM/],
  ["no key", LEAF + ISSUER_PEM, /no private key; join/],
  ["only a key", KEY, /no certificate/],
  ["an encrypted key", LEAF + encrypted("pkcs8"), /the private key is encrypted; decrypt it/],
  ["a key that is encrypted in the old way", LEAF + encrypted("sec1"), /the private key is encrypted/],
  ["another key", LEAF + pemOf(RSA), /belongs to none of the certificates; add the right key/],
  ["two keys", WHOLE + pemOf(RSA), /several private keys/],
  ["a text that is cut off", WHOLE.slice(0, -40), /has no END line; copy/],
  ["a damaged certificate", encodePem("CERTIFICATE", Buffer.from("damaged")) + KEY, /certificate 1 is damaged/],
  ["a key of SSH", LEAF + encodePem("OPENSSH PRIVATE KEY", Buffer.from("key")), /the private key cannot be read/],
  ["a short key", withKey(WEAK), /2048 to 8192 bits, not 1024; get a certificate/],
  ["a curve that browsers lack", withKey(ecKey("secp256k1")), /unsupported key \(ec secp256k1\)/],
  ["an issuer with a short key", WEAK_CHAIN + KEY, /OpenSSL refuses the chain \(ca key too small\)/],
  ["a client's certificate", bundleFor([HOST], { extensions: [clientOnly()] }), /not for servers/],
  ["an expired one", bundleFor([HOST], { notAfterMs: NOW_MS - 1000 }), /expired on 2\d{3}-.*; put a new certificate/],
  ["one of tomorrow", bundleFor([HOST], { notBeforeMs: NOW_MS + DAY_MS }), /not valid before/],
  [
    "other names",
    bundleFor(["a.test", "b.test", "c.test", "d.test"]),
    /for a.test, b.test, c.test and 1 more, not for shop.test/,
  ],
  ["no names", bundleFor([]), /for no host name \(subjectAltName\)/],
  ["a name that looks like two", bundleFor([`a.test, DNS:${HOST}`]), /not for shop.test/],
];

for (const [fault, data, expected] of REFUSED) {
  test(`a secret is refused in one line: ${fault}`, async (t) => {
    const line = (await storeWith(data)).view((read) => checkOwnCertificate(read, "tls", [HOST], NOW_MS)) ?? "";
    t.regex(line, /^secret tls: .+; .+$/);
    t.regex(line, expected);
  });
}

test("a wildcard covers one label, and a wildcard route needs the same wildcard", async (t) => {
  const store = await storeWith(WHOLE);
  const covers = (host: string) =>
    store.view((read) => checkOwnCertificate(read, "tls", [HOST, host], NOW_MS)) === undefined;
  const hosts = ["www.shop.test", "*.shop.test", "a.b.shop.test", "*.www.shop.test", "*.test", "myshop.test"];
  t.deepEqual(hosts.filter(covers), ["www.shop.test", "*.shop.test"]);
  t.regex(store.view((read) => checkOwnCertificate(read, "other", [HOST], NOW_MS)) ?? "", /^secret other not found; /);
});
