/**
 * The gRPC service that the daemon offers to the manager beside it. The manager is an unprivileged process, so nothing else is offered to
 * it.
 */

import {
  type IssueManagerCertificateRequest,
  type IssueManagerCertificateResponse,
  ManagerSupportService,
} from "../../api/generated/tswarm/v1/node.js";
import type { Log } from "../../log/log.js";
import { unary } from "../../rpc/server-call.js";
import { invalidArgument } from "../../rpc/status-error.js";
import { CsrError, readCsr } from "../../security/pki/csr.js";
import { localService } from "../local-api/local-server.js";

/**
 * Returns the gRPC service through which the local manager obtains its certificate.
 * @param issue asks the cluster in the agent's name; throws StatusError or ServiceError
 */
export function managerSupportService(issue: (csr: Buffer) => Promise<IssueManagerCertificateResponse>, log: Log) {
  const issueManagerCertificate = unary(({ csr }: IssueManagerCertificateRequest) => {
    checkCsr(csr);
    return issue(csr);
  }, log);
  return localService(ManagerSupportService, { issueManagerCertificate }, log);
}

function checkCsr(csr: Buffer): void {
  try {
    readCsr(csr);
  } catch (error) {
    if (error instanceof CsrError) throw invalidArgument(error.message);
    throw error;
  }
}
