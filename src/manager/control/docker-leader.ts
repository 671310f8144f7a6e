/** Does for a write of a service what our leader would do, before it goes to one of Docker's, which stores it as it comes. The module is pure. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { withSocketMark } from "../../model/docker-socket.js";
import { asWritten, withRecords } from "../../model/service-images.js";
import { withStoredForm } from "../../model/task-meaning.js";
import type { StoreReader } from "../../store/tables.js";
import { checkServiceUnderDocker } from "../docker-support.js";
import { DEFAULT_RESOLVE, planResolution } from "../images/resolution-plan.js";
import { withStoredCredentials } from "../registry-credentials.js";
import { checkPublishAddresses } from "./validation/publish-addresses.js";

/**
 * Returns the specification to forward. It has what clients do not see and cannot send back: credentials, digests and the mark of the socket.
 * @param serviceId empty for a new service
 * @throws StatusError: FAILED_PRECONDITION for a feature that Docker cannot honor, INVALID_ARGUMENT for a label that fails to restrict a port
 */
export function specForDockerLeader(read: StoreReader, serviceId: string, sent: ServiceSpec): ServiceSpec {
  checkServiceUnderDocker(read, serviceId, sent);
  checkPublishAddresses(read, serviceId, sent);
  const stored = read.get("service", serviceId);
  const written = withStoredCredentials(asWritten(sent), stored);
  const { kept } = planResolution(written, stored, DEFAULT_RESOLVE);
  return withStoredForm(withSocketMark(withRecords(written, kept), stored?.spec), stored?.spec);
}
