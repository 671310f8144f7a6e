/** The archives in test/data/released, whose README says what they hold. An entry is added for each release, and never changed. */
import { join } from "node:path";
import { PROJECT } from "../sources.js";

interface Entry {
  readonly sha256: string;
  /** The members that only the complete archive has, because they contain busybox or are too large. */
  readonly leftOut: readonly string[];
}

export const ARCHIVES: Readonly<Record<string, Entry>> = {
  ae3b577: { sha256: "144ce7833e72df9332379435d622a19309214c9835a3556d050640dfd23d30cc", leftOut: [] },
  b1ce8b26: { sha256: "d9313a403697fdb87b04d349b5b8535a35bf80e1851191732146bde20d754407", leftOut: [] },
  "87e7ad40": { sha256: "3726c9852bb200c872606264bbda459731c61bb0ae9b5bba6b6c803ffdda1f8e", leftOut: [] },
  "2b5ef5b7": {
    sha256: "975bcf2f5aea1158fdc6b4bd2bacd59714eb16507592acb4918fa57e48687774",
    leftOut: ["h1/state/image-blobs/7b357ab87603a10ff2bcededb8c5cb06afa0a7623aa25382b57c835273e1361b.gz"],
  },
  "9a3bfbf0": {
    sha256: "606fd3cf36bae4b0e71fa0f274a47eca35ba0b16d36dd16e4f6e3860c440c814",
    leftOut: [
      "backup/cluster/data/19/19ec25245239fe806a7e83a32f062a62e50187be7139e5d6df96d8b9fa58c507",
      "h1/state/image-blobs/19ab5eec7f415336145a51c94a97b6cafcf985fd15c3c431763e5f42990d352c.gz",
    ],
  },
  "088627d5": {
    sha256: "6842d6c601bbf9aa2ebbee0236d7462c07d7a5a08e2f5e9ed99fb8fe64496f36",
    leftOut: [
      "backup/cluster/data/4a/4a888292ff98b1bb2287a37d38a157759ffc5a7f3c57b36aca37a64791f0d516",
      "h1/state/image-blobs/b5da80e0d10c3729522a40302c01a65499358ec0440452d3c425712442b9de1f.gz",
    ],
  },
  "8e0b8e6f": { sha256: "c84ea405a734ffed798c87ac00a38aa6194fa33c5077a57c9cf457aa722848ef", leftOut: [] },
  "6121a6a1a": {
    sha256: "6ee94cf8fdd4747cc8808da9973f3dbb633fa5016e33570b99cb075f01014b71",
    leftOut: [
      "backup/cluster/data/40/407ccca135e8070edae11be63dc81998e59815a64dcb50cf7a5328470c20954d",
      "backup/cluster/data/4a/4ac3790194726d09edff0460eb261c89bf6f39e36b0de74cbe149297d6bc589f",
      "backup/cluster/data/6f/6f02334849a61c9471d5a6c69a65c3b9cf06d2a0c1830ef9ff35f3f22d204e61",
      "backup/cluster/data/ba/ba169b90c5b6b8a21783274c1c56d71beb951e6931149a5563386ee04caed0ae",
      "backup/cluster/data/e4/e40b9e46f361c46036dbefd9f84a358f7490f5d4ce090b6f0ac9fefd138e09cf",
    ],
  },
};

export function archiveOf(commit: string): string {
  return join(PROJECT, "test/data/released", `${commit}.tgz`);
}
