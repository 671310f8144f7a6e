/**
 * Translates between the names of the cluster's images and those that they have on an engine. An engine keeps a digest only with the address from which
 * it has pulled the image, and that address changes with each pull. So the digest is kept as a tag. This module is pure.
 */
import { CLUSTER_DOMAIN } from "../../model/images/cluster-images.js";
import { familiarText, type ImageReference, parseImage } from "../../model/images/image-reference.js";

/** The registries of pulls listen here. By default an engine accepts plain HTTP from this address; Docker 20.10 does not from ::1. */
export const LOOPBACK = "127.0.0.1";
/** The only repository of those registries. */
export const LOOPBACK_REPOSITORY = CLUSTER_DOMAIN;

/** Returns "tswarm.internal/app:sha256-…" for "tswarm.internal/app:1@sha256:…", and any other name as it is. */
export function engineName(image: string): string {
  const { domain, path, digest } = parseImage(image) ?? {};
  return domain === CLUSTER_DOMAIN && digest ? `${domain}/${path}:${digest.replace(":", "-")}` : image;
}

/** Returns "tswarm.internal/app@sha256:…" for "tswarm.internal/app:sha256-…", and any other name as it is. */
export function fromEngineName(name: string): string {
  const { domain, path = "", tag = "" } = parseImage(name) ?? {};
  const isDigest = domain === CLUSTER_DOMAIN && /^sha256-[a-f0-9]{64}$/.test(tag);
  return isDigest ? familiarText({ domain, path, digest: tag.replace("-", ":") }) : name;
}

/** Whether an image has this name from a pull. It keeps the name only if the agent ends at that moment. */
export function isLoopbackName({ domain, path }: ImageReference): boolean {
  return domain.startsWith(`${LOOPBACK}:`) && path === LOOPBACK_REPOSITORY;
}
