/** Runs the real openssl in a temporary folder that is removed when the test ends. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ExecutionContext } from "ava";

const TIMEOUT_MS = 60_000;

/**
 * A time at which the certificates that openssl makes during the run are valid, however long a test waits for its turn. Our own begin an hour before
 * the time that they are made for, so openssl accepts them.
 */
export const AFTER_RUN_MS = Date.now() + 50 * 60_000;

export class OpenSsl {
  readonly folder = mkdtempSync(join(tmpdir(), "tswarm-openssl-"));

  constructor(t: ExecutionContext) {
    t.teardown(() => rmSync(this.folder, { recursive: true, force: true }));
  }

  /** Runs openssl. @returns its output @throws Error with its message when it fails */
  run(...args: readonly string[]): string {
    return execFileSync("openssl", args, { cwd: this.folder, encoding: "utf8", timeout: TIMEOUT_MS, stdio: "pipe" });
  }

  /** Runs openssl, and returns whether it succeeded, with its standard output and standard error. */
  says(...args: readonly string[]): { readonly ok: boolean; readonly text: string } {
    const { status, stdout, stderr } = spawnSync("openssl", args, {
      cwd: this.folder,
      encoding: "utf8",
      timeout: TIMEOUT_MS,
    });
    return { ok: status === 0, text: stdout + stderr };
  }

  write(name: string, text: string): string {
    writeFileSync(join(this.folder, name), text);
    return name;
  }

  /** Verifies a certificate chain that is given as one PEM text, as a peer presents it. */
  verify(
    chainPem: string,
    rootPem: string,
    ...args: readonly string[]
  ): { readonly ok: boolean; readonly text: string } {
    const chain = this.write("chain.pem", chainPem);
    const roots = this.write("roots.pem", rootPem);
    return this.says("verify", "-x509_strict", "-CAfile", roots, "-untrusted", chain, ...args, chain);
  }
}

/** A user's own root, made with openssl. */
export interface ForeignRoot {
  readonly certificatePem: string;
  readonly keyPem: string;
}

const CA_EXTENSIONS = ["basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign,cRLSign"];

export interface ForeignRootOptions {
  /** The arguments for `openssl genpkey`. */
  readonly key?: readonly string[];
  readonly days?: number;
  readonly subject?: string;
  readonly extensions?: readonly string[];
  readonly digest?: string;
}

export const P256 = ["-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256"];
export const P384 = ["-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-384"];
export const P521 = ["-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-521"];
export const RSA = ["-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048"];

export function foreignRoot(openssl: OpenSsl, options: ForeignRootOptions = {}): ForeignRoot {
  const {
    key = P256,
    days = 3650,
    subject = "/CN=Our Own Root",
    extensions = CA_EXTENSIONS,
    digest = "-sha256",
  } = options;
  const keyPem = openssl.run("genpkey", ...key);
  const file = openssl.write("own.key", keyPem);
  // Without its own configuration file, openssl would apply the host's.
  const config = openssl.write("empty.cnf", "[req]\ndistinguished_name=dn\n[dn]\n");
  const certificatePem = openssl.run(
    ...["req", "-x509", "-new", "-config", config, "-key", file, "-subj", subject, "-days", String(days), digest],
    ...extensions.flatMap((one) => ["-addext", one]),
  );
  return { certificatePem, keyPem };
}
