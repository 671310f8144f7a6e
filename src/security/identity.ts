/** Identifies callers. Every RPC that depends on its caller asks a {@link CallerIdentity}, and nothing else. */
import type { Metadata } from "@grpc/grpc-js";
import { NodeRole } from "../api/generated/docker/swarmkit/v1/types.js";
import type { CertificateSubject } from "../rpc/peer-certificate.js";
import { FORWARDED } from "../rpc/proxy/forwarded-metadata.js";
import type { CallContext } from "../rpc/server-call.js";
import { permissionDenied } from "../rpc/status-error.js";
import { INTERIM_UNIT, ORGANIZATIONAL_UNIT } from "./pki/distinguished-name.js";

export interface Caller {
  readonly nodeId: string;
  readonly role: NodeRole;
  /** The cluster's id. */
  readonly organization?: string;
  /** The caller's address, "10.0.0.1:53210", also when another manager forwarded the call; the socket's path for a unix socket. */
  readonly peer: string;
  /** The manager that forwarded the call. */
  readonly forwardedBy?: string;
}

/** The origin of a call that may have been made without a certificate. */
export interface CallOrigin {
  readonly peer: string;
  /** The caller; undefined without a certificate. */
  readonly caller: Caller | undefined;
}

export interface CallerIdentity {
  /** Authenticates the caller. @throws StatusError (PERMISSION_DENIED) when the call does not prove who makes it, or its caller is not permitted */
  identify(context: CallContext): Caller;
  /**
   * Returns the origin of a call that needs no certificate.
   * @throws StatusError (PERMISSION_DENIED) for a certificate that is not accepted, or a forged origin
   */
  origin(context: CallContext): CallOrigin;
}

/** What the cluster knows about its nodes at this moment. */
export interface KnownNodes {
  /** Whether the node was removed, so that its certificates are rejected. */
  isRemoved(nodeId: string): boolean;
  /**
   * Whether the node may act as a manager; undefined when it is not known here, as to a manager that has only just joined.
   * @param notBeforeMs that of the manager certificate that the node presents
   */
  isManager(nodeId: string, notBeforeMs?: number): boolean | undefined;
  /** Whether the node is a member of Raft, as far as this manager knows. Without it, no interim certificate counts. */
  isRaftMember?(nodeId: string): boolean;
}

/**
 * Identifies the caller by its certificate. The role in a certificate is an upper bound: a manager's certificate counts as a worker's when
 * the cluster does not want its node as a manager any more. A manager may name another node as the caller, whose call it forwards.
 */
export class CertificateIdentity implements CallerIdentity {
  readonly #clusterId: () => string | undefined;
  readonly #nodes: KnownNodes;

  /**
   * Accepts the certificates of one cluster.
   * @param clusterId returns the organization that certificates must name; while there is none, every certificate is rejected
   */
  constructor(clusterId: () => string | undefined, nodes: KnownNodes) {
    this.#clusterId = clusterId;
    this.#nodes = nodes;
  }

  identify(context: CallContext): Caller {
    const { caller } = this.origin(context);
    if (!caller) throw permissionDenied("Permission denied: no client certificates in request");
    return caller;
  }

  origin({ certificate, metadata, peer }: CallContext): CallOrigin {
    if (metadata.get(FORWARDED.mark).length > 0) return this.#forwarded(certificate, metadata);
    return { peer, caller: certificate && this.#callerOf(certificate, peer) };
  }

  #forwarded(certificate: CertificateSubject | undefined, metadata: Metadata): CallOrigin {
    if (!certificate)
      throw permissionDenied("Permission denied: unauthorized forwarder role: no client certificates in request");
    const { nodeId: forwardedBy, role } = this.#callerOf(certificate, "");
    if (role !== NodeRole.MANAGER) {
      throw permissionDenied(
        "Permission denied: unauthorized forwarder role: Permission denied: remote certificate not part of OUs: [swarm-manager]",
      );
    }
    const nodeId = text(metadata, FORWARDED.nodeId);
    const organizationalUnit = text(metadata, FORWARDED.organizationalUnit);
    const organization = text(metadata, FORWARDED.organization);
    const peer = text(metadata, FORWARDED.peer);
    if (nodeId === "" && organizationalUnit === "") return { peer, caller: undefined };
    if (nodeId === "" || organizationalUnit === "" || organization === "") {
      throw permissionDenied("Permission denied: missing information in forwarded request");
    }
    return { peer, caller: { ...this.#callerOf({ nodeId, organizationalUnit, organization }, peer), forwardedBy } };
  }

  #callerOf(certificate: CertificateSubject, peer: string): Caller {
    const { nodeId, organization } = certificate;
    if (this.#nodes.isRemoved(nodeId))
      throw permissionDenied(`Permission denied: node ${nodeId} was removed from swarm`);
    const clusterId = this.#clusterId();
    if (clusterId === undefined || organization !== clusterId) {
      throw permissionDenied(`Permission denied: remote certificate not part of organization: ${clusterId ?? ""}`);
    }
    return { nodeId, role: this.#roleOf(certificate), organization, peer };
  }

  #roleOf({ nodeId, organizationalUnit, notBeforeMs }: CertificateSubject): NodeRole {
    if (organizationalUnit === ORGANIZATIONAL_UNIT[NodeRole.WORKER]) return NodeRole.WORKER;
    if (organizationalUnit === INTERIM_UNIT) {
      if (this.#nodes.isRaftMember?.(nodeId) && this.#nodes.isManager(nodeId) !== false) return NodeRole.MANAGER;
      throw permissionDenied(
        `Permission denied: node ${nodeId} is not a member of Raft (not a current manager), so the temporary certificate that it signed for itself is refused`,
      );
    }
    if (organizationalUnit !== ORGANIZATIONAL_UNIT[NodeRole.MANAGER] || nodeId === "")
      throw unauthorizedRole(BOTH_ROLES);
    return (this.#nodes.isManager(nodeId, notBeforeMs) ?? true) ? NodeRole.MANAGER : NodeRole.WORKER;
  }
}

/** Identifies callers that may open this host's socket as this node's manager. Any other call is left to another identity. */
export class LocalIdentity implements CallerIdentity {
  readonly #nodeId: () => string;
  readonly #others: CallerIdentity;

  /** Wraps the identity that is used for remote calls. @param others identifies the callers of calls that came over the network */
  constructor(nodeId: () => string, others: CallerIdentity) {
    this.#nodeId = nodeId;
    this.#others = others;
  }

  identify(context: CallContext): Caller {
    return context.isLocal ? this.#self(context) : this.#others.identify(context);
  }

  origin(context: CallContext): CallOrigin {
    if (!context.isLocal) return this.#others.origin(context);
    return { peer: context.peer, caller: this.#self(context) };
  }

  #self({ peer }: CallContext): Caller {
    return { nodeId: this.#nodeId(), role: NodeRole.MANAGER, peer };
  }
}

const BOTH_ROLES = "[swarm-worker swarm-manager]";

/** Creates SwarmKit's error for a caller with the wrong role. @param units the permitted organizational units, as SwarmKit writes a list */
export function unauthorizedRole(units: string) {
  return permissionDenied(
    `Permission denied: unauthorized peer role: Permission denied: remote certificate not part of OUs: ${units}`,
  );
}

function text(metadata: Metadata, key: string): string {
  const [value] = metadata.get(key);
  return typeof value === "string" ? value : "";
}
