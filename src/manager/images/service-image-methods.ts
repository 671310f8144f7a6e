/** Implements tswarm.v1.ServiceImages. */
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import { UpdateServiceRequest_Rollback as Rollback } from "../../api/generated/docker/swarmkit/v1/control.js";
import {
  ImageReport,
  type PreviewImagesRequest,
  type PreviewImagesResponse,
  type ServiceWrite,
} from "../../api/generated/tswarm/v1/service_images.js";
import { asWritten } from "../../model/service-images.js";
import { invalidArgument, notFound } from "../../rpc/status-error.js";
import { type ControlContext, control, controlWrite } from "../control/context.js";
import { createService, updateService } from "../control/services.js";
import { withStoredCredentials } from "../registry-credentials.js";

export function serviceImageMethods(context: ControlContext): UntypedServiceImplementation {
  return {
    create: controlWrite(context, (ofCall, write: ServiceWrite) => createService(ofCall, write, write)),
    update: controlWrite(context, (ofCall, write: ServiceWrite) =>
      updateService(ofCall, { ...write, rollback: Rollback.NONE }, write),
    ),
    preview: control(context, (request: PreviewImagesRequest) => preview(context, request)),
  };
}

async function preview(
  { store, images }: ControlContext,
  request: PreviewImagesRequest,
): Promise<PreviewImagesResponse> {
  const writes = request.writes.map((options) => {
    const { serviceId, spec } = options;
    if (!spec) throw invalidArgument("invalid argument: service spec is missing");
    const stored = store.view((read) => read.get("service", serviceId));
    if (serviceId !== "" && !stored) throw notFound(`service ${serviceId} not found`);
    return { written: withStoredCredentials(asWritten(spec), stored), stored, options };
  });
  return { reports: (await images?.()?.preview(writes)) ?? writes.map(() => ImageReport.fromPartial({})) };
}
