/** Compares SPIs with Docker's, taken from its formula and from a kernel that it had programmed. */
import { readFileSync } from "node:fs";
import test from "ava";
import { expectedPeers } from "../../ipsec/expected.js";
import { spiOf } from "../../ipsec/spi.js";

interface SpiCase {
  readonly src: string;
  readonly dst: string;
  readonly tag: number;
  readonly spi_hex: string;
}

const vectors = JSON.parse(
  readFileSync(new URL("../../../test/data/vectors/esp_spi.json", import.meta.url), "utf8"),
) as {
  readonly spi_cases: readonly SpiCase[];
  readonly captured_real_kernel: { readonly entries: readonly SpiCase[] };
  readonly aead_cases: readonly {
    readonly key_hex: string;
    readonly spi: number;
    readonly xfrm_aead_key_hex: string;
    readonly alg: string;
    readonly icv_bits: number;
  }[];
};

for (const { src, dst, tag, spi_hex } of [...vectors.spi_cases, ...vectors.captured_real_kernel.entries]) {
  test(`the SPI from ${src} to ${dst} with tag ${tag} is ${spi_hex}`, (t) => {
    t.is(spiOf(src.replace("::ffff:", ""), tag, dst.replace("::ffff:", "")), Number(spi_hex));
  });
}

test("the key of an association is the network key, with the SPI as its salt", (t) => {
  const [first] = vectors.aead_cases;
  const key = { tag: 1, key: Buffer.from(first!.key_hex, "hex") };
  const [peer] = expectedPeers({
    localAddress: "192.168.56.11",
    vxlanPort: 4789,
    vnis: [4097],
    peers: [{ address: "192.168.56.12", sendKey: key, receiveKeys: [key] }],
  });
  const aeadOf = (spi: number) => {
    const found = vectors.aead_cases.find((one) => one.spi === spi)!;
    return { name: found.alg, key: Buffer.from(found.xfrm_aead_key_hex, "hex"), icvBits: found.icv_bits };
  };
  t.deepEqual(peer!.sending.aead, aeadOf(peer!.sending.spi));
  t.deepEqual(peer!.receiving[0]!.aead, aeadOf(peer!.receiving[0]!.spi));
});
