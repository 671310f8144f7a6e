/** Says what the user's Docker needs to build for another architecture than its own. The module is pure. */

export interface Builder {
  readonly hasBuildx: boolean;
  /** The value of DOCKER_BUILDKIT. */
  readonly buildkit: string | undefined;
}

/** Docker's documented way to register the emulators with the kernel of its engine. */
const INSTALL_QEMU = "docker run --privileged --rm tonistiigi/binfmt --install all";

/**
 * Returns the clauses that follow a failed build. Docker writes straight to the terminal, so its error is not known.
 * @param own the platform of the user's Docker Engine; "" if it has not answered
 */
export function failedBuildAdvice(platform: string, own: string, builder: Builder): readonly string[] {
  if (own === "" || platform === own || platform.startsWith(`${own}/`)) return [];
  return [
    `the nodes need an image for ${platform}, and your Docker runs on ${own}`,
    ...(builder.hasBuildx ? [] : buildxAdvice(builder)),
    `if the build says "exec format error", Docker needs QEMU to run programs for ${platform}`,
    `to install QEMU, run "${INSTALL_QEMU}"`,
  ];
}

/** Returns the clauses that follow the refusal of an image that was built for another platform than was asked. */
export function wrongPlatformAdvice(platform: string, builder: Builder): readonly string[] {
  const asked = `the image was built with --platform=${platform}`;
  if (!builder.hasBuildx) return [`${asked}, which Docker's legacy builder has ignored`, ...buildxAdvice(builder)];
  return [asked, `check that the last FROM of the Dockerfile names an image for ${platform}, and no other --platform`];
}

function buildxAdvice({ buildkit = "" }: Builder): readonly string[] {
  const need = "to build for another architecture, Docker needs its buildx plugin";
  if (/^(0|f|false)$/i.test(buildkit)) return [need, `unset DOCKER_BUILDKIT, since ${buildkit} turns buildx off`];
  return [need, "install the package docker-buildx, or docker-buildx-plugin if Docker is from Docker's own repository"];
}
