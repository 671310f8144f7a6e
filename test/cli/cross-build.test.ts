/** Tests the advice after a build for another architecture. */
import test from "ava";
import { failedBuildAdvice, wrongPlatformAdvice } from "../../src/cli/stack/cross-build.js";
import { sourceText } from "../sources.js";

const LEGACY = { hasBuildx: false, buildkit: undefined };
const BUILDX = { hasBuildx: true, buildkit: undefined };

test("a failed build names QEMU, and buildx where that is missing", (t) => {
  t.regex(failedBuildAdvice("linux/arm64", "linux/amd64", LEGACY).join(), /docker-buildx.*exec format error.*QEMU/);
  t.regex(failedBuildAdvice("linux/arm64", "linux/amd64", BUILDX).join(), /^(?!.*buildx).*QEMU/);
  for (const own of ["linux/arm", ""]) t.deepEqual(failedBuildAdvice("linux/arm/v7", own, LEGACY), []);
});

test("an image of the wrong platform is blamed on the builder, or else on the Dockerfile", (t) => {
  t.regex(wrongPlatformAdvice("linux/arm64", LEGACY).join(), /install the package docker-buildx/);
  t.regex(wrongPlatformAdvice("linux/arm64", { ...LEGACY, buildkit: "0" }).join(), /unset DOCKER_BUILDKIT/);
  t.regex(wrongPlatformAdvice("linux/arm64", BUILDX).join(), /last FROM/);
});

test("the examples for pipelines have both hints, and GitLab's the limit of masks", (t) => {
  for (const name of ["github", "gitlab"])
    t.regex(sourceText(`examples/pipelines/${name}.yaml`), /buildx.*QEMU.*exec format error/s);
  t.regex(sourceText("examples/pipelines/gitlab.yaml"), /cannot mask the certificate/);
});
