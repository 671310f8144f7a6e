/**
 * Holds the certificate by which other nodes identify this process, and the roots that it trusts. Everything that listens or connects holds
 * this object, never a certificate: a renewed certificate, or new roots, apply to every connection that is established from then on, and
 * existing ones continue.
 *
 * Tickets for session resumption end with each change: they are sealed under a key that belongs to one certificate and its roots.
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContextOptions } from "node:tls";
import type { ChannelCredentials } from "@grpc/grpc-js";
import { type CertificateSubject, subjectOf } from "../../rpc/peer-certificate.js";
import type { NodeCertificate } from "../node-certificate/node-certificate.js";
import { type ClientTlsSettings, VerifyingCredentials } from "./client-credentials.js";
import { TicketCache } from "./ticket-cache.js";

/** TLS 1.2 is what SwarmKit's nodes may still offer. */
export const MIN_VERSION = "TLSv1.2";

interface Version {
  readonly certificate: NodeCertificate;
  readonly subject: CertificateSubject;
  readonly server: SecureContextOptions;
  readonly client: ClientTlsSettings;
}

export class TlsIdentity {
  #version: Version | undefined;
  readonly #listeners = new Set<() => void>();
  readonly #channelCredentials = new VerifyingCredentials(() => this.#version?.client);

  /** Creates an identity, which may have no certificate yet. @throws Error as {@link replace} */
  constructor(initial?: NodeCertificate) {
    if (initial) this.replace(initial);
  }

  get current(): NodeCertificate | undefined {
    return this.#version?.certificate;
  }

  /** The subject of the current certificate. */
  get subject(): CertificateSubject | undefined {
    return this.#version?.subject;
  }

  /**
   * Replaces the certificate for new connections; established ones continue.
   * @throws Error when key, certificate and roots cannot be used; then nothing has changed
   */
  replace(next: NodeCertificate): void {
    this.#version = versionOf(next);
    for (const listener of [...this.#listeners]) listener();
  }

  /** Calls the listener whenever the certificate or the roots are replaced. @returns a function that removes the listener */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** The certificate that a TLS server presents at present, and the roots that it trusts: see TlsListener. */
  get serverContext(): SecureContextOptions | undefined {
    return this.#version?.server;
  }

  /** Returns credentials for connections to managers, which are verified by name, roots and cluster. */
  channelCredentials(): ChannelCredentials {
    return this.#channelCredentials;
  }
}

/** Returns credentials for a node that has the cluster's roots, and no certificate yet. */
export function verifyingCredentials(rootPem: string): ChannelCredentials {
  const context = createSecureContext({ ca: rootPem, minVersion: MIN_VERSION });
  const settings = { context, tickets: new TicketCache(), rootPem, organization: undefined };
  return new VerifyingCredentials(() => settings);
}

function versionOf(certificate: NodeCertificate): Version {
  const { certificatePem, keyPem, rootPem } = certificate;
  const leaf = new X509Certificate(certificatePem);
  if (!leaf.checkPrivateKey(createPrivateKey(keyPem))) throw new Error("the key does not match the certificate");
  // Without a root, TLS would trust the roots of the public web.
  const root = new X509Certificate(rootPem);
  if (!root.ca) throw new Error(`${root.subject.replaceAll("\n", ", ")} is not a root CA: it cannot sign certificates`);
  const server = { cert: certificatePem, key: keyPem, ca: rootPem, minVersion: MIN_VERSION } as const;
  const subject = subjectOf(leaf.toLegacyObject());
  const context = createSecureContext(server);
  const { organization } = subject;
  return { certificate, subject, server, client: { context, tickets: new TicketCache(), rootPem, organization } };
}
