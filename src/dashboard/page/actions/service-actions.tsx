import type { ValueChoice } from "../../protocol.js";
import type { ServiceData } from "../../views/service.js";
import { ActionButton } from "./actions.js";

/** The buttons for what can be done with a service of this kind. */
export function ServiceActions({
  id: serviceId,
  name,
  mode,
  wanted,
  image,
  hasPrevious,
  isJob,
  schedule,
}: ServiceData) {
  const scale = (value: string) => {
    if (!/^\d{1,9}$/.test(value)) return "Enter a whole number, 0 or more.";
    const replicas = Number(value);
    return replicas === wanted
      ? "Enter another number to see the plan."
      : ({ kind: "scale", serviceId, replicas } as const);
  };
  return (
    <>
      {mode === "replicated" && !isJob && (
        <ActionButton
          verb="Scale"
          object={name}
          field={{ label: "Replicas", initial: String(wanted), isNumber: true }}
          action={scale}
        />
      )}
      {image && (
        <ActionButton
          verb="Update image"
          object={name}
          field={{ label: "Image", initial: image.replace(/(:[^:/@]+)@.*$/, "$1") }}
          action={(value) => (value ? { kind: "update-image", serviceId, image: value } : "Enter an image.")}
        />
      )}
      {hasPrevious && !isJob && (
        <ActionButton
          verb="Roll back"
          object={name}
          action={(values) => ({ kind: "roll-back", serviceId, values: values as ValueChoice })}
        />
      )}
      {!schedule && <ActionButton verb="Restart" object={name} action={() => ({ kind: "restart", serviceId })} />}
    </>
  );
}
