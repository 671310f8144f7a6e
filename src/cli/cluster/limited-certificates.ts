/** Issues client certificates that may only deploy images, for pipelines. */
import {
  ClientCertificatesService,
  type IssueClientCertificateRequest,
  type IssueClientCertificateResponse,
} from "../../api/generated/tswarm/v1/client.js";
import { serviceHostAccess } from "../../model/images/image-change.js";
import { type ClientLimit, isWithin } from "../../model/labels/client-labels.js";
import type { Connection } from "../../operations/connection.js";
import { listNetworks, listServices, serviceName } from "../../operations/objects.js";
import { UsageError } from "../failure.js";
import { type FlagReader, nonEmpty } from "../flag-reader.js";

/** @returns undefined without `--service` and `--stack` @throws UsageError */
export function readLimit(flags: FlagReader): ClientLimit | undefined {
  const services = flags.values("--service", nonEmpty);
  const stacks = flags.values("--stack", nonEmpty);
  if (services.length + stacks.length === 0) return undefined;
  flags.refuse(["--read-only"], "cannot be combined with --service or --stack");
  if (stacks.length === 0) return { kind: "service", names: services };
  flags.refuse(["--service"], "cannot be combined with --stack");
  if (stacks.length > 1)
    throw new UsageError("--stack: a certificate covers only one stack; create a certificate for each stack");
  return { kind: "stack", names: stacks };
}

/** @throws ClientError */
export function issueLimited(
  connection: Connection,
  request: IssueClientCertificateRequest,
  { kind, names }: ClientLimit,
): Promise<IssueClientCertificateResponse> {
  const limit = kind === "stack" ? { stack: names[0]!, services: [] } : { stack: "", services: [...names] };
  return connection.call(ClientCertificatesService.issueLimited, { ...request, ...limit });
}

/** Names what the certificate will not be able to deploy. */
export async function limitWarnings(connection: Connection, limit: ClientLimit): Promise<readonly string[]> {
  const [services, networks] = await Promise.all([listServices(connection), listNetworks(connection)]);
  const missing = limit.names.filter(
    (name) => !services.some(({ spec }) => isWithin({ ...limit, names: [name] }, spec)),
  );
  const withAccess = services.flatMap((service) => {
    const access =
      isWithin(limit, service.spec) && serviceHostAccess(service.spec!, (id) => networks.find((one) => one.id === id));
    return access
      ? `service ${serviceName(service)} has access to its host by ${access}, so a client with this limited certificate cannot update the service`
      : [];
  });
  return [
    ...missing.map(
      (name) =>
        `${limit.kind} ${name} does not exist, and a client with the new limited certificate cannot create it; check the name, or first create the ${limit.kind} as an administrator`,
    ),
    ...withAccess,
  ];
}
