import type { Cluster } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ClusterSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { CAConfig, type ExternalCA } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Duration } from "../../api/generated/google/protobuf/duration.js";
import { currentCluster } from "../../operations/objects.js";
import { changeCluster } from "../cluster/change.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { CommandError, ExitCode, UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { printJson } from "../render/list.js";
import { readPem } from "../values/bounded-file.js";
import { parseCertExpiry } from "./cluster-settings.js";
import { parseExternalCa } from "./external-ca.js";
import { desiredRoot, isRotating } from "./root-certificate.js";
import { waitForRotation } from "./rotation-wait.js";

const ROTATING_FLAGS = ["--ca-cert", "--ca-key", "--cert-expiry", "--external-ca", "--detach"] as const;

/** Implements `tsctl ca`. */
export const ca: Action = async (invocation) => {
  const { terminal, settings } = invocation;
  const flags = new FlagReader(invocation.flags);
  const rotate = flags.isSet("--rotate");
  if (!rotate) flags.refuse(ROTATING_FLAGS, "requires --rotate");
  const change = rotate ? readChange(flags) : undefined;
  const connection = await invocation.connect();
  let cluster: Cluster;
  if (change) {
    if (lacksSigner(change)) checkIsCurrentRoot(await currentCluster(connection), change.certificate);
    cluster = (await changeCluster(connection, (spec) => withNewRoot(spec, change))).after;
    // When the swarm keeps its root, no node gets another certificate.
    if (!flags.isSet("--detach") && isRotating(cluster)) {
      const rotated = await waitForRotation(invocation, connection, cluster, flags.isSet("--quiet"));
      if (!rotated) return ExitCode.interrupted;
      cluster = rotated;
    }
  } else cluster = await currentCluster(connection);
  const root = cluster.rootCa?.caCert.toString() ?? "";
  if (settings.format === "json") {
    const { digest } = desiredRoot(cluster);
    printJson(invocation, { rootCa: root, digest, rotating: isRotating(cluster) });
  } else if (change && flags.isSet("--detach")) {
    terminal.write(`desired root digest: ${desiredRoot(cluster).digest}\n`);
  } else {
    if (root === "") throw new CommandError("the cluster has no root CA");
    terminal.write(root.endsWith("\n") ? root : `${root}\n`);
  }
  return ExitCode.success;
};

/** Defines `tsctl ca` and its flags. */
export const CA_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--rotate", "Rotate the root CA; a new one is generated unless --ca-cert is given")
      .option("--ca-cert <path>", "Path to the PEM-formatted certificate of the new root CA")
      .option("--ca-key <path>", "Path to the PEM-formatted key of the new root CA")
      .option("--cert-expiry <duration>", "Validity period for node certificates")
      .option(
        "--external-ca <ca>",
        "Signing endpoint for the new root CA: protocol=cfssl,url=URL,cacert=FILE (repeatable)",
        repeated,
      )
      .option("-d, --detach", "Exit immediately instead of waiting for the rotation to finish")
      .option("-q, --quiet", "Suppress progress output");
  },
  run: ca,
};

interface NewRoot {
  /** The root certificate as PEM; when it is empty, the cluster makes one. */
  readonly certificate: string;
  readonly key: string;
  readonly certExpiry: Duration | undefined;
  readonly externalCas: readonly ExternalCA[] | undefined;
}

/** Reads the flags for a new root. @throws UsageError */
function readChange(flags: FlagReader): NewRoot {
  const certificate = flags.value("--ca-cert", readPem) ?? "";
  const key = flags.value("--ca-key", readPem) ?? "";
  const externalCas = flags.valuesIfGiven("--external-ca", parseExternalCa);
  if (externalCas && certificate === "")
    throw new UsageError(
      'rotating to an external CA requires the --ca-cert flag to specify its certificate; to add an external CA for the current root, use "tsctl update --external-ca"',
    );
  if (key !== "" && certificate === "") throw new UsageError("--ca-key requires --ca-cert");
  return { certificate, key, certExpiry: flags.value("--cert-expiry", parseCertExpiry), externalCas };
}

/** Tells whether a certificate was given without a key and without an external CA that could sign with it. */
function lacksSigner({ certificate, key, externalCas }: NewRoot): boolean {
  return certificate !== "" && key === "" && !externalCas;
}

/**
 * Checks that a certificate without a key is the cluster's present root, which needs none: asking for it ends a rotation to another root.
 * @throws UsageError
 */
function checkIsCurrentRoot({ rootCa }: Cluster, certificate: string): void {
  if (rootCa?.caCert.toString().trim() === certificate.trim()) return;
  throw new UsageError(
    "--ca-cert requires --ca-key or --external-ca; the given certificate is not the cluster's current root CA, so the cluster does not have its private key, which is needed to sign node certificates",
  );
}

/** Adds the new root to the specification. A root from the user is stored in it; to have the cluster make one, a counter is increased. */
function withNewRoot(spec: ClusterSpec, { certificate, key, certExpiry, externalCas }: NewRoot): ClusterSpec {
  const caConfig = spec.caConfig ?? CAConfig.fromPartial({});
  const withRoot = (one: ExternalCA) => (one.caCert.length > 0 ? one : { ...one, caCert: Buffer.from(certificate) });
  return {
    ...spec,
    caConfig: {
      ...caConfig,
      signingCaCert: Buffer.from(certificate),
      signingCaKey: Buffer.from(key),
      forceRotate: certificate === "" ? caConfig.forceRotate + 1 : caConfig.forceRotate,
      ...(certExpiry ? { nodeCertExpiry: certExpiry } : {}),
      ...(externalCas ? { externalCas: externalCas.map(withRoot) } : {}),
    },
  };
}
